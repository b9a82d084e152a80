import { done, failed, fileNameError, goDuration, type Hasher, type Outcome } from "../base/mod.ts";
import { foreignFolderError, type Identity, openIdentity } from "../cluster/host/mod.ts";
import type { Config } from "../config/mod.ts";
import { FileError, type Logger, type RuntimePorts } from "../ports/mod.ts";
import { folderError, lockError } from "./error-hints.ts";

/** Warn if the clock is this far behind the directory's last use. The margin allows for rounded file times. */
const behindMsMin = 60_000;

/** A data directory that no other node can use until `unlock`. */
export interface DataFolder {
  readonly identity: Identity;
  unlock(): void;
}

/** Locks the data directory and reads the node's identity from it. The error begins with `failed to open store: `. */
export function openDataFolder(
  ports: Pick<RuntimePorts, "files" | "entropy" | "process" | "clock">,
  config: Config,
  hasher: Hasher,
  log: Logger,
): Outcome<DataFolder> {
  const { files, entropy, clock, process: system } = ports;
  const { dataFolder } = config;
  let unlock = (): void => undefined;
  const refuse = (reason: string): Outcome<DataFolder> => {
    unlock();
    return failed(`failed to open store: ${reason}`);
  };
  try {
    const fault = fileNameError(dataFolder, system.os) ?? foreignFolderError(files, dataFolder);
    if (fault !== null) return refuse(fault);
    const lockFolder = `${dataFolder}/lock`;
    files.makeFolder(lockFolder);
    const lock = system.lockFolder(lockFolder);
    if (!lock.ok) return refuse(`${dataFolder}: ${lockError(lock.error)}`);
    unlock = lock.value;
    const identity = openIdentity({ files, entropy, hasher }, config);
    if (!identity.ok) return refuse(identity.error);
    const { isNew, notices } = identity.value;
    const state = isNew ? "no node state, so this node is new" : "state of a node";
    log.log(system.program, `${dataFolder} has ${state}`);
    for (const notice of notices) log.log("store", notice);
    const usedMs = Math.max(...["db.sqlite", "hard-state"].map((name) => files.modifiedMs(`${dataFolder}/${name}`)));
    const behindMs = usedMs - clock.nowMs();
    if (behindMs > behindMsMin) log.log("store", behindText(behindMs));
    return done({ identity: identity.value, unlock });
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return refuse(folderError(error, system.os));
  }
}

const behindText = (behindMs: number): string =>
  `the clock is ${goDuration(Math.round(behindMs / 1000) * 1000)} behind the last use of this data directory; correct it, or times in SQL and certificates will be wrong`;
