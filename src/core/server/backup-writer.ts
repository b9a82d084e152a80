import type { ShippedNode } from "../backup/log/mod.ts";
import { present } from "../base/mod.ts";
import { type NodeHost, readRecovery } from "../cluster/host/mod.ts";
import { type Files, readText, replaceText } from "../ports/mod.ts";
import type { LocalOperations } from "../requests/local/mod.ts";
import { ownCaller } from "../service/mod.ts";

/** A place to which the node uploads backups. */
interface BackupTarget {
  readonly flag: "replicate" | "auto-backup";
  /** The location as shown in log lines. */
  readonly name: string;
  readonly dataFolder: string;
}

/** Returns the node as its backups see it. Throws FileError. */
export function backupWriter(
  host: NodeHost,
  local: LocalOperations,
  files: Files,
  { flag, name, dataFolder }: BackupTarget,
): ShippedNode {
  const recovery = readRecovery(files, dataFolder);
  const conflictPath = `${dataFolder}/raft/${flag}.conflict`;
  let isInConflict = readText(files, conflictPath) === name;
  return {
    committedLog: host.committedLog,
    snapshots: host.snapshots,
    packer: host.packer,
    get clusterId() {
      return present(host.clusterId, "a leader knows its cluster");
    },
    get recovery() {
      return recovery === null || host.clusterId === null ? null : { ...recovery, clusterId: host.clusterId };
    },
    conflict: {
      get isKnown() {
        return isInConflict;
      },
      set isKnown(isKnown) {
        if (isKnown === isInConflict) return;
        isInConflict = isKnown;
        if (isKnown) replaceText(files, conflictPath, name, "synced");
        else files.remove(conflictPath);
      },
    },
    isLeader: () => host.isOpen && host.cluster.role === "leader",
    confirmLeadership: async () => (await local.readIndex(null, ownCaller)).type === "index",
  };
}
