import { dataPaths, done, failed, fileNameError, goDuration, type Hasher, type Outcome } from "../base/mod.ts";
import { prepareCopy } from "../cluster/copy/mod.ts";
import { foreignDirError, type Identity } from "../cluster/identity/mod.ts";
import type { Config } from "../config/mod.ts";
import { FileError, type Logger, lockDataDir, type RuntimePorts } from "../ports/mod.ts";
import { dirError, lockError } from "./error-hints.ts";
import { secondClusterError } from "./second-cluster.ts";

/** Warn if the clock is this far behind the directory's last use. The margin allows for rounded file times. */
const behindMsMin = 60_000;

/** A data directory that no other node can use until `unlock`. */
export interface DataDir {
  readonly identity: Identity;
  unlock(): void;
}

/** Locks the data directory and reads the node's identity from it. The error begins with `failed to open store: `. */
export async function openDataDir(
  ports: Pick<RuntimePorts, "files" | "entropy" | "process" | "clock">,
  config: Config,
  hasher: Hasher,
  log: Logger,
): Promise<Outcome<DataDir>> {
  const { files, entropy, clock, process: system } = ports;
  const { dataDir } = config;
  let unlock = (): void => undefined;
  const refuse = (reason: string): Outcome<DataDir> => {
    unlock();
    return failed(`failed to open store: ${reason}`);
  };
  try {
    const fault =
      fileNameError(dataDir, system.os) ?? foreignDirError(files, dataDir) ?? secondClusterError(files, config);
    if (fault !== null) return refuse(fault);
    const lock = await lockDataDir(files, system, dataDir);
    if (!lock.ok) return refuse(`${dataDir}: ${lockError(lock.error)}`);
    unlock = lock.value;
    const identity = prepareCopy({ files, entropy, hasher }, config);
    if (!identity.ok) return refuse(identity.error);
    const { isNew, notices } = identity.value;
    const state = isNew ? "no node state, so this node is new" : "the data of an earlier run of this node";
    log.log(system.program, `${dataDir} has ${state}`);
    for (const notice of notices) log.log("store", notice);
    const modifiedMs = (name: string): number => files.modifiedMs(`${dataDir}/${name}`);
    const usedMs = Math.max(modifiedMs(dataPaths.databaseFile), modifiedMs(dataPaths.hardStateFile));
    const behindMs = usedMs - clock.nowMs();
    if (behindMs > behindMsMin) log.log("store", behindText(behindMs));
    return done({ identity: identity.value, unlock });
  } catch (error) {
    if (error instanceof FileError) return refuse(dirError(error, system.os));
    unlock();
    throw error;
  }
}

const behindText = (behindMs: number): string =>
  `the clock is ${goDuration(Math.round(behindMs / 1000) * 1000)} behind the last use of this data directory; correct it, or times in SQL and certificates will be wrong`;
