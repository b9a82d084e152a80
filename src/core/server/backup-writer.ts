import type { ShippedNode, Standby } from "../backup/log/mod.ts";
import { isJsonObject, isPortless, parseJson, present } from "../base/mod.ts";
import { type NodeHost, readRecovery } from "../cluster/host/mod.ts";
import { type Files, type RuntimePorts, readLenientText, replaceText } from "../ports/mod.ts";
import type { LocalOperations } from "../requests/local/mod.ts";
import { ownCaller } from "../service/mod.ts";

/** Maximum number of members whose clocks are read, and the timeout for each. */
const clocksMax = 8;
const readClockMsMax = 500;

/** A place to which the node uploads backups. */
interface BackupTarget {
  readonly flag: "replicate" | "auto-backup";
  /** The location as shown in log lines. */
  readonly name: string;
  readonly dataDir: string;
}

const standbyPath = ({ dataDir, flag }: BackupTarget): string => `${dataDir}/raft/${flag}.standby`;

/** Returns null unless the node is on standby for this target. Throws FileError. */
export function readStandby(files: Files, target: BackupTarget): Standby | null {
  const parsed = parseJson(readLenientText(files, standbyPath(target)) ?? "");
  if (!parsed.ok || !isJsonObject(parsed.value) || parsed.value.name !== target.name) return null;
  const { txid, checksum, point } = parsed.value;
  return { txid: Number(txid), checksum: BigInt(String(checksum)), point: typeof point === "string" ? point : null };
}

/** Returns the node as its backups see it. Throws FileError. */
export function backupWriter(
  host: NodeHost,
  local: LocalOperations,
  { files, clock }: Pick<RuntimePorts, "files" | "clock">,
  target: BackupTarget,
): ShippedNode {
  const { flag, name, dataDir } = target;
  const recovery = readRecovery(files, dataDir);
  const conflictPath = `${dataDir}/raft/${flag}.conflict`;
  let isInConflict = readLenientText(files, conflictPath) === name;
  let standby = readStandby(files, target);
  return {
    committedLog: host.committedLog,
    snapshots: host.snapshots,
    packer: host.packer,
    get clusterId() {
      return present(host.clusterId, "a leader knows its cluster");
    },
    get knowsClusterId() {
      return host.clusterId !== null;
    },
    get standby() {
      return standby;
    },
    set standby(next) {
      if (next === standby) return;
      const path = standbyPath(target);
      if (next === null) files.remove(path);
      else replaceText(files, path, JSON.stringify({ name, ...next, checksum: String(next.checksum) }), "synced");
      standby = next;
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
    isOnlyVoter: () => host.cluster.configuration.members.every(({ id, voter }) => voter === (id === host.cluster.id)),
    readClocks: () => {
      // Read replicas are often away, so voters come first.
      const others = host.cluster.others
        .filter(({ address }) => !isPortless(address))
        .toSorted((left, right) => Number(right.voter) - Number(left.voter));
      return others.slice(0, clocksMax).map(async ({ address }) => {
        const sentMs = clock.monotonicMs();
        const result = await host.network.call(address, "clock", {}, { timeoutMs: readClockMsMax });
        const tookMs = clock.monotonicMs() - sentMs;
        // A paused process may get an answer after its timeout.
        if (result.type !== "answered" || tookMs > 2 * readClockMsMax) return null;
        return { offsetMs: result.value.nowMs - sentMs - tookMs / 2, mayBeOwn: false };
      });
    },
    confirmLeadership: async () => (await local.readIndex(null, ownCaller)).type === "index",
  };
}
