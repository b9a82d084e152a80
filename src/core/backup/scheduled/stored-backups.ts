import { isJsonObject, type JsonObject, parseJson } from "../../base/mod.ts";
import type { ObjectBody } from "../objects/mod.ts";
import { recordNewest, timeInKey, timestampedKey, timestampedKeys, timestampPrefix } from "./backup-names.ts";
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
const changedName = "quolite-changed";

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
    const about = await this.#readIdFile(signal);
    const name = nameIn(about);
    // All backups in a directory share the file.
    const isOurs = name === key || name.replace(timestampPrefix, "") === key;
    const head = isOurs ? await store.head(name, signal) : null;
    this.#knownKey = head?.key ?? this.#knownKey;
    return head === null || head.sizeBytes === 0 ? null : parseState(about);
  }

  /** Stores a backup with its ID. `changedMs` is the Unix time of its last change. */
  async add(
    body: ObjectBody,
    state: StoredState & { readonly clusterId: string; readonly changedMs: number },
    signal: AbortSignal,
  ): Promise<void> {
    const { index, checksum, clusterId, recipientsId, timeMs, changedMs } = state;
    const { store, key, id } = this.#place;
    // After a clock has gone back, an older backup may have the same name. Credentials that only allow uploads can't tell.
    const keys = this.#isTimestamped ? await timestampedKeys(this.#place, signal).catch(() => []) : [];
    const name = this.#isTimestamped ? timestampedKey(key, timeMs, keys.slice(0, -1)) : key;
    const checksumText = checksum.toString(16);
    const metadata: Record<string, string> =
      id.type === "file" ? {} : { [id.name]: String(index), [checksumName]: checksumText, [clusterName]: clusterId };
    metadata[changedName] = String(changedMs);
    if (recipientsId !== null) metadata[recipientsName] = recipientsId;
    await store.put(name, body, { metadata }, signal);
    this.#knownKey = name;
    if (id.type === "metadata") return;
    const about = {
      id: String(index),
      timestamp: timeMs,
      changed: changedMs,
      name: `${id.dir}/${name}`,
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

  /** Records that the backup just added is the newest, and removes all but the last `keep` timestamped ones, unless that is 0. */
  async recordAndPrune(keep: number, signal: AbortSignal): Promise<void> {
    const keys = this.#knownKey === null ? [] : await recordNewest(this.#place, this.#knownKey, signal);
    if (keep > 0) await this.#place.store.remove(keys.slice(0, -keep), signal);
  }

  /** Returns the Unix time of a backup's data, or the best substitute if an older release or rqlite uploaded it. Null if it is missing. */
  async dataTimeMs(key: string, signal: AbortSignal): Promise<number | null> {
    const head = await this.#place.store.head(key, signal);
    if (head === null) return null;
    const about = this.#place.id.type === "file" ? await this.#readIdFile(signal) : {};
    const recordedMs = nameIn(about) === key ? (about.changed ?? about.timestamp) : head.metadata.get(changedName);
    return Number(recordedMs) || (timeInKey(key) ?? head.modifiedMs);
  }

  async #readIdFile(signal: AbortSignal): Promise<JsonObject> {
    const parsed = parseJson(await new Response(await this.#place.store.get(idFile, null, signal)).text());
    return parsed.ok && isJsonObject(parsed.value) ? parsed.value : {};
  }
}

const nameIn = ({ name }: JsonObject): string => String(name).replace(/^.*\//, "");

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
