import { isScratch } from "../objects/mod.ts";
import type { BackupPlace } from "./place.ts";

export const timestampPrefix = /^\d{14}_/;
/** Lists backups in the order of their uploads. It exists only once a wrong clock has put their names out of order. */
const orderFile = "quolite-backup-order";
/** Describes the newest backup in a directory. */
export const idFile = "METADATA.json";
/** Is written and removed to find out whether a directory is writable. */
export const probeFile = ".touch";
/** Serves the same purpose in a bucket. */
export const probeObject = "quolite-backup-probe";

/** Splits a key after its last slash. */
function split(key: string): readonly [dir: string, name: string] {
  const nameAt = key.lastIndexOf("/") + 1;
  return [key.slice(0, nameAt), key.slice(nameAt)];
}

export const keyBeside = ({ key }: BackupPlace, name: string): string => `${split(key)[0]}${name}`;

/** Whether a backup would collide with a file that quolite or rqlite keeps beside it. Some file systems ignore case. */
export function hasReservedName({ key, id }: BackupPlace): boolean {
  const name = split(key)[1].toLowerCase();
  const inDirectories = [idFile, `${idFile}.tmp`, probeFile].map((own) => own.toLowerCase());
  return (
    /^quolite-(?:backup-order$|backup-probe$|backup-ancestors|about-)/.test(name) ||
    (id.type === "file" && (inDirectories.includes(name) || isScratch(name)))
  );
}

/** Prefixes the last segment of a key with a timestamp: `a/20260105103000_b`. Skips names that are `taken`. */
export function timestampedKey(key: string, timeMs: number, taken: readonly string[]): string {
  const [dir, name] = split(key);
  const stamped = `${dir}${new Date(timeMs).toISOString().replace(/\D/g, "").slice(0, 14)}_${name}`;
  return taken.includes(stamped) ? timestampedKey(key, timeMs + 1000, taken) : stamped;
}

/** Returns the Unix time in a timestamped key, or null. */
export function timeInKey(key: string): number | null {
  return (
    Date.parse(split(key)[1].replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)_.*|.*/s, "$1-$2-$3T$4:$5:$6Z")) || null
  );
}

/** Lists the timestamped backups, oldest first. */
export const timestampedKeys = async (place: BackupPlace, signal: AbortSignal): Promise<readonly string[]> =>
  (await readOrder(place, signal)).keys;

/** Makes a backup that has just been uploaded the last one, whatever its name. Returns all backups, oldest first. */
export async function recordNewest(
  place: BackupPlace,
  newest: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { keys, apparent, foreign } = await readOrder(place, signal);
  // The last upload may date from before `timestamp` was turned on.
  if (newest === place.key) return keys;
  const ordered = [...keys.filter((key) => key !== newest), newest];
  if (ordered.every((key, at) => key === apparent[at])) return ordered;
  const text = [...foreign, ...ordered].map((key) => `${split(key)[1]}\n`).join("");
  await place.store.put(keyBeside(place, orderFile), new TextEncoder().encode(text), {}, signal);
  return ordered;
}

/** `apparent` is the order by the file and the names alone, and `foreign` are the file's lines for other configurations. */
async function readOrder(
  { store, key, clock }: BackupPlace,
  signal: AbortSignal,
): Promise<Record<"keys" | "apparent" | "foreign", readonly string[]>> {
  const [dir, name] = split(key);
  const isOurs = (found: string): boolean => found !== key && split(found)[1].replace(timestampPrefix, "") === name;
  const timesMs = new Map<string, number>();
  let recorded: readonly string[] = [];
  for await (const { key: found, modifiedMs } of store.list(dir, null, signal)) {
    // A name is wrong if two clocks say so: it lies in the future, and after its own upload.
    const namedMs = timeInKey(found) ?? 0;
    if (isOurs(found)) timesMs.set(found, namedMs > clock.nowMs() ? Math.min(namedMs, modifiedMs || namedMs) : namedMs);
    if (found !== `${dir}${orderFile}`) continue;
    const names = (await new Response(await store.get(found, null, signal)).text()).split("\n");
    recorded = names.filter((line) => line !== "").map((line) => `${dir}${line}`);
  }
  const afterRecorded = (all: Iterable<string>) => [
    ...new Set([...recorded.filter((one) => timesMs.has(one)), ...all]),
  ];
  const byTime = [...timesMs].sort(([, left], [, right]) => left - right).map(([found]) => found);
  const foreign = recorded.filter((found) => !isOurs(found));
  return { keys: afterRecorded(byTime), apparent: afterRecorded(timesMs.keys()), foreign };
}
