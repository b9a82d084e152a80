import type { IdentityFile } from "../../backup/age/mod.ts";
import { liesInFuture, ReplicaReader, RestoreProgress, type RestoreTarget } from "../../backup/log/mod.ts";
import { openStoreUrl, type StoreSources } from "../../backup/objects/mod.ts";
import { createHasher, done, failed, friendlySize, goDuration, type Outcome } from "../../base/mod.ts";
import { readNamedFile } from "../../config/mod.ts";
import { FileError, type FileHandle, type Files, type RuntimePorts, randomHex } from "../../ports/mod.ts";
import { importFileChecks } from "../../storage/background/mod.ts";
import { txidText } from "../../storage/ltx/mod.ts";
import { isUrl } from "./restore-options.ts";

/** A backup that has been written to a file. */
interface RestorePoint {
  /** Its store and its name there. */
  readonly name: string;
  /** Unix time of its last change. */
  readonly timeMs: number;
}

/** What one drill works with. */
interface Drill {
  readonly ports: RuntimePorts;
  readonly sources: StoreSources;
  readonly identity: IdentityFile;
  readonly signal: AbortSignal;
}

const progressIntervalMs = 10_000;

/** Whether a check has failed at a table or a vector index that libSQL accepts, and quolite doesn't. */
export const isOnlyForLibsql = (error: string): boolean =>
  error.startsWith("vector index ") || error.includes("libSQL's RANDOM ROWID");

/**
 * Restores a backup into a temporary file, checks it, and removes the file. `source` is a replica's URL or the path of an `-auto-backup`
 * file. Returns the text for the output. Rejects if the store or the disk fails.
 */
export async function verifyBackup(source: string, target: RestoreTarget, drill: Drill): Promise<Outcome<string>> {
  const { process: system, files, clock, entropy } = drill.ports;
  const dir = system.resolvePath(system.env("TMPDIR") || system.env("TEMP") || "/tmp");
  if (!files.exists(dir)) return failed(`there is no directory ${dir} for the temporary file: set TMPDIR`);
  // Other users of a shared directory must not be able to guess the name.
  const path = `${dir}/quolite-verify-${randomHex(entropy, 12)}.sqlite`;
  const file = files.open(path, "create");
  try {
    const point = await (isUrl(source)
      ? fetchReplica(source, target, file, drill)
      : fetchScheduled(source, file, drill));
    if (!point.ok) return point;
    const { name, timeMs } = point.value;
    const { verifyAllDatabases } = await importFileChecks();
    const named = await verifyAllDatabases(file, await system.loadWasm(), { clock, entropy });
    if (!named.ok)
      return failed(`${name} ${isOnlyForLibsql(named.error) ? "can't be loaded" : "is damaged"}: ${named.error}`);
    const time = new Date(timeMs).toISOString();
    if (liesInFuture(timeMs, clock.nowMs()))
      return failed(
        `${name} is intact, but its restore point ${time} is in the future: check the clocks of the nodes and of this machine. If a node's was wrong, restart it and write something`,
      );
    const age = goDuration(Math.max(0, Math.round((clock.nowMs() - timeMs) / 1000) * 1000));
    const content = `${friendlySize(file.sizeBytes())}, ${named.value} named database${named.value === 1 ? "" : "s"}`;
    return done(`verified ${name}: ${content}, restore point ${time}, age ${age}\n`);
  } finally {
    file.close();
    files.remove(path);
  }
}

async function fetchReplica(
  url: string,
  target: RestoreTarget,
  file: FileHandle,
  { ports, sources, identity, signal }: Drill,
): Promise<Outcome<RestorePoint>> {
  const place = openStoreUrl(url, sources);
  if (!place.ok) return place;
  const { name } = place.value;
  const { process: system, clock } = ports;
  const reader = new ReplicaReader(place.value, identity, await createHasher(), ports, signal);
  const progress = new RestoreProgress(clock, progressIntervalMs, (text) => system.writeError(`${text}\n`));
  const restored = await reader.restore(target, file, progress, true);
  if (!restored.ok) return failed(`${name}: ${restored.error}`);
  if (restored.value.warning !== undefined) system.writeError(`warning: ${restored.value.warning}\n`);
  return done({ name: `${name} (state ${txidText(restored.value.last)})`, timeMs: restored.value.timeMs });
}

/** Returns whether a file begins as a database, a dump, or a compressed or encrypted backup does. It may be too large to read. */
function isBackupFile(files: Files, path: string): boolean {
  const head = new Uint8Array(32);
  let file: FileHandle | undefined;
  try {
    const piped = files.readPipe?.(path);
    if (piped) head.set(piped.subarray(0, head.length));
    else file = files.open(path, "read");
    file?.readAt(head, 0);
  } catch (error) {
    // Reading it as a configuration file reports the error.
    if (!(error instanceof FileError)) throw error;
  } finally {
    file?.close();
  }
  const text = String.fromCharCode(...head);
  return ["SQLite format 3", "PRAGMA ", "\x1f\x8b", "age-encryption.org"].some((start) => text.startsWith(start));
}

/** Downloads the backup that `-auto-restore` would choose. */
async function fetchScheduled(
  path: string,
  file: FileHandle,
  { ports, sources, identity, signal }: Drill,
): Promise<Outcome<RestorePoint>> {
  if (isBackupFile(ports.files, path))
    return failed(
      `expected a replica's URL or the configuration file of -auto-backup, but ${path} is a backup itself. To check an SQLite file, unpack it if needed and run sqlite3 FILE 'PRAGMA integrity_check'`,
    );
  const text = readNamedFile(ports.files, path);
  if (!text.ok)
    return failed(
      `expected a replica's URL (file:///DIR for a directory) or the configuration file of -auto-backup: ${text.error}`,
    );
  const { openBackup, parseRestorePlan, StoredBackups, unpacked } = await import("../../backup/scheduled/mod.ts");
  const plan = parseRestorePlan(text.value, sources);
  if (!plan.ok) return failed(`${path} is not a valid configuration file of -auto-backup: ${plan.error}`);
  const { place, isTimestamped, warnings } = plan.value;
  const { process: system } = ports;
  for (const warning of warnings) system.writeError(`warning: ${path}: ${warning}\n`);
  const backup = await openBackup(place, isTimestamped, signal);
  const timeMs = backup === null ? null : await new StoredBackups(place, isTimestamped).dataTimeMs(backup.key, signal);
  if (backup === null || timeMs === null) return failed(`${place.name}: there is no such backup`);
  const name = backup.key === place.key ? place.name : `${place.name} (${backup.key})`;
  let isDamaged = false;
  const body = unpacked(await identity.decrypted(backup.body, name), ports.gunzip, () => {
    isDamaged = true;
  });
  try {
    let position = 0;
    for await (const chunk of body) {
      file.writeAt(chunk, position);
      position += chunk.length;
    }
  } catch (error) {
    if (isDamaged) return failed(`${name} is damaged: its gzip data is corrupt or incomplete`);
    throw error;
  }
  return done({ name, timeMs });
}
