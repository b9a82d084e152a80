import type { BackupPlace } from "./place.ts";

export const timestampPrefix = /^\d{14}_/;
/** Lists backups in the order of their uploads. It exists only once a wrong clock has put their names out of order. */
const orderFile = "quolite-backup-order";

/** Splits a key after its last slash. */
function split(key: string): readonly [folder: string, name: string] {
  const nameAt = key.lastIndexOf("/") + 1;
  return [key.slice(0, nameAt), key.slice(nameAt)];
}

/** Prefixes the last segment of a key with a timestamp: `a/20260105103000_b`. Skips names that are `taken`. */
export function timestampedKey(key: string, timeMs: number, taken: readonly string[]): string {
  const [folder, name] = split(key);
  const stamped = `${folder}${new Date(timeMs).toISOString().replace(/\D/g, "").slice(0, 14)}_${name}`;
  return taken.includes(stamped) ? timestampedKey(key, timeMs + 1000, taken) : stamped;
}

/** Returns the Unix time in a timestamped key, or null. */
export function timeInKey(key: string): number | null {
  return (
    Date.parse(split(key)[1].replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)_.*|.*/s, "$1-$2-$3T$4:$5:$6Z")) || null
  );
}

/** Lists the timestamped backups, oldest first. `newest` is a backup that has just been uploaded, and stays the last whatever its name. */
export async function timestampedKeys(
  { store, key }: BackupPlace,
  signal: AbortSignal,
  newest: string | null = null,
): Promise<readonly string[]> {
  const [folder, name] = split(key);
  const orderKey = `${folder}${orderFile}`;
  const isOurs = (found: string): boolean =>
    timestampPrefix.test(found.slice(folder.length)) &&
    found.slice(folder.length).replace(timestampPrefix, "") === name;
  const timesMs = new Map<string, number>();
  let recorded: readonly string[] = [];
  for await (const { key: found, modifiedMs } of store.list(folder, null, signal)) {
    // No backup is newer than its upload. Copying a backup only makes that date later.
    if (isOurs(found)) timesMs.set(found, Math.min(timeInKey(found) ?? 0, modifiedMs || Number.POSITIVE_INFINITY));
    if (found !== orderKey) continue;
    const names = (await new Response(await store.get(orderKey, null, signal)).text()).split("\n");
    recorded = names.filter((line) => line !== "").map((line) => `${folder}${line}`);
  }
  const byTime = [...timesMs].sort(([, left], [, right]) => left - right).map(([found]) => found);
  const keys = [...new Set([...recorded.filter((found) => timesMs.has(found)), ...byTime])];
  if (newest === null || keys.at(-1) === newest) return keys;
  const ordered = [...keys.filter((found) => found !== newest), newest];
  const lines = [...recorded.filter((found) => !isOurs(found)), ...ordered].map((found) => `${split(found)[1]}\n`);
  await store.put(orderKey, new TextEncoder().encode(lines.join("")), {}, signal);
  return ordered;
}
