import { isJsonObject, type JsonObject, parseJson } from "../../base/mod.ts";
import type { ObjectBody } from "../objects/mod.ts";
import type { BackupPlace } from "./place.ts";

/** The state of the database that a backup contains. */
export interface BackedUpState {
  /** Index of its last log entry, which rqlite uses as the backup's ID. */
  readonly index: number;
  /** The database's checksum. The index can't identify a state: it differs between clusters, and grows without changes. */
  readonly checksum: bigint;
}

/** What is recorded about a stored backup. */
export interface StoredState extends BackedUpState {
  /** Null if version 0.2.0 or older uploaded it. */
  readonly clusterId: string | null;
  /** Null if it is not encrypted. */
  readonly recipientsId: string | null;
  /** Unix time of the upload. */
  readonly timeMs: number;
}

const idFile = "METADATA.json";
const checksumName = "quolite-checksum";
const clusterName = "quolite-cluster";
const recipientsName = "quolite-recipients";

/** The backups of one configuration file in their store. */
export class StoredBackups {
  readonly #place: BackupPlace;
  readonly #isTimestamped: boolean;
  /** Key of the backup that was last added or found. */
  #knownKey: string | null = null;

  constructor(place: BackupPlace, isTimestamped: boolean) {
    this.#place = place;
    this.#isTimestamped = isTimestamped;
  }

  /** Returns the state of the newest backup, or null if there is none, it is empty, or quolite did not upload it. */
  async newest(signal: AbortSignal): Promise<StoredState | null> {
    const { store, key, id } = this.#place;
    if (id.type === "metadata") {
      const newest = this.#isTimestamped ? (await timestampedKeys(this.#place, signal)).at(-1) : key;
      const head = newest === undefined ? null : await store.head(newest, signal);
      if (head === null || head.sizeBytes === 0) return null;
      this.#knownKey = head.key;
      const names = [id.name, checksumName, clusterName, recipientsName];
      const [index, checksum, cluster, recipients] = names.map((name) => head.metadata.get(name));
      return parseState({ id: index, checksum, cluster, recipients, timestamp: head.modifiedMs });
    }
    const body = await store.get(idFile, null, signal);
    const parsed = parseJson(body === null ? "" : await new Response(body).text());
    if (!parsed.ok || !isJsonObject(parsed.value)) return null;
    const about = parsed.value;
    const name = String(about.name).replace(/^.*\//, "");
    // All backups in a directory share the file.
    const isOurs = name === key || name.replace(timestamp, "") === key;
    const head = isOurs ? await store.head(name, signal) : null;
    this.#knownKey = head?.key ?? this.#knownKey;
    return head === null || head.sizeBytes === 0 ? null : parseState(about);
  }

  /** Stores a backup with its ID. */
  async add(body: ObjectBody, state: StoredState & { readonly clusterId: string }, signal: AbortSignal): Promise<void> {
    const { index, checksum, clusterId, recipientsId, timeMs } = state;
    const { store, key, id } = this.#place;
    const name = this.#isTimestamped ? timestampedKey(key, timeMs) : key;
    const checksumText = checksum.toString(16);
    const metadata: Record<string, string> =
      id.type === "file" ? {} : { [id.name]: String(index), [checksumName]: checksumText, [clusterName]: clusterId };
    if (recipientsId !== null) metadata[recipientsName] = recipientsId;
    await store.put(name, body, { metadata }, signal);
    this.#knownKey = name;
    if (id.type === "metadata") return;
    const about = {
      id: String(index),
      timestamp: timeMs,
      name: `${id.folder}/${name}`,
      checksum: checksumText,
      cluster: clusterId,
      recipients: recipientsId ?? undefined,
    };
    await store.put(idFile, new TextEncoder().encode(JSON.stringify(about)), {}, signal);
  }

  /** Tells whether the backup that was last added or found has been deleted or emptied. Credentials that only allow uploads can't tell. */
  async isLost(signal: AbortSignal): Promise<boolean> {
    if (this.#knownKey === null) return false;
    const head = await this.#place.store.head(this.#knownKey, signal).catch(() => undefined);
    return head === null || head?.sizeBytes === 0;
  }

  /** Removes the oldest timestamped backups. */
  async prune(keep: number, signal: AbortSignal): Promise<void> {
    const keys = await timestampedKeys(this.#place, signal);
    await this.#place.store.remove(keys.slice(0, Math.max(0, keys.length - keep)), signal);
  }
}

function parseState({ id, checksum, cluster, recipients, timestamp }: JsonObject): StoredState | null {
  if (typeof checksum !== "string" || !/^[0-9a-f]+$/.test(checksum)) return null;
  const clusterId = typeof cluster === "string" ? cluster : null;
  const recipientsId = typeof recipients === "string" ? recipients : null;
  return { index: Number(id), checksum: BigInt(`0x${checksum}`), clusterId, recipientsId, timeMs: Number(timestamp) };
}

/**
 * Opens the backup with the plain name, or else the newest timestamped one. `isTimestamped` reverses that preference. Returns null if there
 * is neither.
 */
export async function openBackup(
  place: BackupPlace,
  isTimestamped: boolean,
  signal: AbortSignal,
): Promise<{ readonly key: string; readonly body: ReadableStream<Uint8Array> } | null> {
  for (const takesNewest of [isTimestamped, !isTimestamped]) {
    const key = takesNewest ? (await timestampedKeys(place, signal)).at(-1) : place.key;
    const body = key === undefined ? null : await place.store.get(key, null, signal);
    if (key !== undefined && body !== null) return { key, body };
  }
  return null;
}

const timestamp = /^\d{14}_/;

/** Prefixes the last segment of a key with a timestamp: `a/20260105103000_b`. */
function timestampedKey(key: string, timeMs: number): string {
  const time = new Date(timeMs).toISOString().replace(/\D/g, "").slice(0, 14);
  const nameAt = key.lastIndexOf("/") + 1;
  return `${key.slice(0, nameAt)}${time}_${key.slice(nameAt)}`;
}

/** Lists the timestamped backups, oldest first. */
async function timestampedKeys({ store, key }: BackupPlace, signal: AbortSignal): Promise<readonly string[]> {
  const nameAt = key.lastIndexOf("/") + 1;
  const keys: string[] = [];
  for await (const { key: found } of store.list(key.slice(0, nameAt), null, signal)) {
    const name = found.slice(nameAt);
    if (timestamp.test(name) && name.replace(timestamp, "") === key.slice(nameAt)) keys.push(found);
  }
  return keys;
}
