import { isJsonObject, type JsonObject, parseJson } from "../../base/mod.ts";
import type { ObjectBody, ObjectHead } from "../objects/mod.ts";
import { idFile, recordNewest, timeInKey, timestampedKey, timestampedKeys, timestampPrefix } from "./backup-names.ts";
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
  /** Null if the uploader has recorded none. */
  readonly clusterId: string | null;
  /** Null if it is not encrypted. */
  readonly recipientsId: string | null;
  /** Unix time of the upload. */
  readonly timeMs: number;
}

export interface NewestBackup extends StoredState {
  /** False if it is not what a restore with this configuration gets, because it was deleted or `timestamp` has changed since. */
  readonly isCurrent: boolean;
}

/** Returns a name that all backups of one configuration share, with or without a timestamp. */
export const seriesName = ({ name }: Pick<BackupPlace, "name">): string =>
  name.replace(/([/:])\d{14}_([^/]*)$/, "$1$2");

/** All backups in a directory share `idFile`, so its description of one moves to this file before it describes another. */
const formerIdFile = (name: string): string => `quolite-about-${name.replace(timestampPrefix, "")}.json`;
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

  /** Returns the state of the newest backup that is not empty, or null if there is none or quolite did not upload it. */
  async newest(signal: AbortSignal): Promise<NewestBackup | null> {
    return this.#place.id.type === "metadata" ? this.#newestInBucket(signal) : this.#newestInDirectory(signal);
  }

  async #newestInBucket(signal: AbortSignal): Promise<NewestBackup | null> {
    const own = await this.#lastIntact(this.#isTimestamped, signal);
    // Backups with the other kind of name are neither overwritten nor pruned, and need another permission.
    const found = own ?? (await this.#lastIntact(!this.#isTimestamped, signal).catch(() => null));
    const state = found && this.#stateIn(found.head);
    const isCurrent = own?.isLast === true;
    if (isCurrent) this.#knownKey = own.head.key;
    return state && { ...state, isCurrent };
  }

  async #newestInDirectory(signal: AbortSignal): Promise<NewestBackup | null> {
    const { store, key } = this.#place;
    const about = await this.#about(signal);
    const state = parseState(about);
    if (state === null) return null;
    const name = nameIn(about);
    const isIntact = ((await store.head(name, signal))?.sizeBytes ?? 0) > 0;
    if (isIntact) this.#knownKey = name;
    else if (!(await this.#hasAny(signal))) return null;
    return { ...state, isCurrent: isIntact && (name !== key) === this.#isTimestamped };
  }

  /** Whether a directory has a backup without the description that both quolite and rqlite write, so that it may be any cluster's. */
  async hasUndescribed(signal: AbortSignal): Promise<boolean> {
    if (this.#place.id.type !== "file") return false;
    return !this.#isAboutOurs(await this.#about(signal)) && this.#hasAny(signal);
  }

  async #hasAny(signal: AbortSignal): Promise<boolean> {
    return ((await this.#lastIntact(true, signal)) ?? (await this.#lastIntact(false, signal))) !== null;
  }

  /** Finds the newest backup that is not empty among those with, or without, a timestamp. */
  async #lastIntact(
    isTimestamped: boolean,
    signal: AbortSignal,
  ): Promise<{ head: ObjectHead; isLast: boolean } | null> {
    const keys = isTimestamped ? await timestampedKeys(this.#place, signal) : [this.#place.key];
    for (const key of keys.toReversed()) {
      const head = await this.#place.store.head(key, signal);
      if (head !== null && head.sizeBytes > 0) return { head, isLast: key === keys.at(-1) };
    }
    return null;
  }

  #stateIn({ metadata, modifiedMs }: ObjectHead): StoredState | null {
    const { id } = this.#place;
    const names = [id.type === "metadata" ? id.name : "", checksumName, clusterName, recipientsName];
    const [index, checksum, cluster, recipients] = names.map((name) => metadata.get(name));
    return parseState({ id: index, checksum, cluster, recipients, timestamp: modifiedMs });
  }

  /** Returns the ID of the cluster that uploaded a backup, or null if it is unknown. A directory knows only its newest backup's. */
  async uploaderOf(key: string, signal: AbortSignal): Promise<string | null> {
    const { store, id } = this.#place;
    if (id.type === "file") return parseState(await this.#about(signal))?.clusterId ?? null;
    return (await store.head(key, signal))?.metadata.get(clusterName) ?? null;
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
    if (id.type === "file") await this.#keepOthersDescription(signal);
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
    await this.#writeJson(idFile, about, signal);
  }

  async #keepOthersDescription(signal: AbortSignal): Promise<void> {
    const about = await this.#readJson(idFile, signal);
    if (!this.#isAboutOurs(about) && parseState(about) !== null)
      await this.#writeJson(formerIdFile(nameIn(about)), about, signal);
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

  /** Returns the Unix time of a backup's data, or the best substitute if it records none, like rqlite's. Null if it is missing. */
  async dataTimeMs(key: string, signal: AbortSignal): Promise<number | null> {
    const head = await this.#place.store.head(key, signal);
    if (head === null) return null;
    const about = this.#place.id.type === "file" ? await this.#about(signal) : {};
    const recordedMs = nameIn(about) === key ? (about.changed ?? about.timestamp) : head.metadata.get(changedName);
    return Number(recordedMs) || (timeInKey(key) ?? head.modifiedMs);
  }

  /** Reads the description of the last backup that this configuration has put into a directory. */
  async #about(signal: AbortSignal): Promise<JsonObject> {
    const about = await this.#readJson(idFile, signal);
    return this.#isAboutOurs(about) ? about : this.#readJson(formerIdFile(this.#place.key), signal);
  }

  #isAboutOurs(about: JsonObject): boolean {
    return nameIn(about).replace(timestampPrefix, "") === this.#place.key.replace(timestampPrefix, "");
  }

  async #readJson(key: string, signal: AbortSignal): Promise<JsonObject> {
    const parsed = parseJson(await new Response(await this.#place.store.get(key, null, signal)).text());
    return parsed.ok && isJsonObject(parsed.value) ? parsed.value : {};
  }

  async #writeJson(key: string, value: object, signal: AbortSignal): Promise<void> {
    await this.#place.store.put(key, new TextEncoder().encode(JSON.stringify(value)), {}, signal);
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
