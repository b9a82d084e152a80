import { readIdentity, type StoredIdentity } from "../../cluster/identity/mod.ts";
import { defaultDir, flagsText, type Options, type ParsedFlags, parseFlags } from "../../config/mod.ts";
import { dirInUse, FileError, lockStoppedDir, type RuntimePorts } from "../../ports/mod.ts";

/** The data directory of a node that does not run, and will not start until `unlock`. */
interface StoppedDir<Flags extends Options> {
  readonly path: string;
  readonly values: ParsedFlags<Flags>["values"];
}

/** The directory can't be inspected. The message is for the user. */
export class RefusalError extends Error {
  override readonly name = "RefusalError";
  readonly code: 1 | 2;
  constructor(message: string, code: 1 | 2 = 2) {
    super(message);
    this.code = code;
  }
}

/**
 * Runs `inspect` with the directory that a command line names. Returns its exit code, or 2 if the directory can't be inspected, 1 if that
 * is because of damage. The reason is on stderr then. `usage`: the command with its arguments.
 */
export async function inspectStopped<Flags extends Options>(
  ports: RuntimePorts,
  { usage, flags }: { readonly usage: string; readonly flags: Flags },
  args: readonly string[],
  inspect: (dir: StoppedDir<Flags>) => Promise<number>,
): Promise<number> {
  const { process: system } = ports;
  const parsed = parseFlags(flags, args);
  if (!parsed.ok && parsed.error.type === "help") {
    system.writeOut(`Usage: ${usage}\n\nDIR is the data directory, by default ${defaultDir}.\n${flagsText(flags)}`);
    return 0;
  }
  let unlock = (): void => undefined;
  try {
    if (!parsed.ok) throw new RefusalError(parsed.error.type === "error" ? parsed.error.message : "");
    const { rest, values } = parsed.value;
    if (rest.length > 1) throw new RefusalError(`usage: ${usage}`);
    const path = system.resolvePath(rest[0] ?? defaultDir);
    requireDir(ports, path);
    unlock = await lock(ports, path);
    return await inspect({ path, values });
  } catch (error) {
    if (!(error instanceof FileError) && !(error instanceof RefusalError)) throw error;
    system.writeError(`${error.message}\n`);
    return error instanceof RefusalError ? error.code : 2;
  } finally {
    unlock();
  }
}

function requireDir({ files }: RuntimePorts, path: string): void {
  try {
    // Both throw if the directory can't be read. `exists` would only say that it isn't there.
    if (files.modifiedMs(path) === 0) throw new RefusalError(`there is no directory ${path}`);
    files.list(path);
  } catch (error) {
    if (!(error instanceof FileError) || error.code !== "ENOTDIR") throw error;
    throw new RefusalError(
      `expected the data directory of a node, but ${path} is not a directory. To check an SQLite file, run sqlite3 FILE 'PRAGMA integrity_check'`,
    );
  }
}

/** Throws RefusalError. */
export function identityIn({ files }: RuntimePorts, path: string): StoredIdentity {
  const identity = readIdentity(files, path);
  if (!identity.ok) throw new RefusalError(identity.error, 1);
  if (identity.value === null) throw new RefusalError(`${path} is not the data directory of a node`);
  return identity.value;
}

/** Locks a directory against nodes. */
async function lock({ files, process: system }: RuntimePorts, path: string): Promise<() => void> {
  const unlock = await lockStoppedDir(files, system, path);
  if (unlock !== null) return unlock;
  throw new RefusalError(`${path}: ${dirInUse}. Stop the node first, or copy the data directory of a stopped one.`);
}
