import { isError, joinBytes, type Outcome } from "../../base/mod.ts";
import { type Clock, FileError, unlessAborted } from "../../ports/mod.ts";
import {
  encodeLtxHeader,
  type LtxHeader,
  ltxHeaderBytes,
  ltxName,
  newerVersionError,
  parseLtxHeader,
  parseLtxName,
  readPageIndex,
  type TxidRange,
} from "../../storage/ltx/mod.ts";
import { beginsAsAge, labelEndAt, needsReencryption, parseLabel, type Recipients } from "../age/mod.ts";
import type { ReplicaPlace } from "../objects/mod.ts";
import type { ClockReading } from "./backup-clock.ts";
import { PageSet } from "./page-set.ts";
import { allLevels, chainOf, type ReplicaFile } from "./replica-files.ts";

const ownerFile = "quolite-cluster";
const claimFile = "quolite-claim";
const probeFile = "quolite-probe";
const presenceFile = "quolite-presence";
const rollbacksFile = "quolite-rollbacks";
/** The replica remembers this many rollbacks. */
const rollbacksMax = 100;
/** Bytes read from the end of a file to get its page index, enough for a few hundred pages. */
const tailBytesMin = 4096;
/** Maximum number of page indexes read concurrently. */
const readsMax = 8;
/** The label of an encrypted file lists up to this many pages. A larger file counts as having changed all of them. */
const labelPagesMax = 16_384;
/** After a failed read, a bucket is asked for its time with writes for this long. They cost more than reads. */
const readPauseMs = 60_000;
const formerKeyForm = /^\.?\/000\d\/[\da-f]{16}-[\da-f]{16}\.ltx$/;
const pagesAt = ltxHeaderBytes + 4;

export interface StoredHeader extends LtxHeader {
  /** Null if the file is not encrypted. */
  readonly recipientsId: string | null;
}

/** The last state that a cluster shared with the backup replica, by restoring it or by shipping it. */
export interface SharedState {
  readonly txid: number;
  /** Of the cluster's database. */
  readonly checksum: bigint;
}

/** The clusters recorded in a backup replica. */
export interface ReplicaOwner {
  /** ID of the cluster that ships there, or null if none is recorded. */
  readonly clusterId: string | null;
  /** ID of a cluster that takes over once the owner is gone, or null. */
  readonly successorId: string | null;
  /** The successor's state, or null if it shares none with the replica. */
  readonly shared: SharedState | null;
  /** The last TXID from before the owner took over, or 0. That file's entry belongs to another log. */
  readonly inheritedTxid: number;
}

/** A recovered cluster's request to continue the backup replica. */
interface ReplicaClaim {
  readonly clusterId: string;
  /** Unix time of the recovery. */
  readonly recoveredMs: number;
  /** Any leader that ships there closes the claim, which uses it up if it is the claimant and otherwise refuses it. */
  readonly isOpen: boolean;
}

/** A cluster has continued the backup replica from a restore point. */
export interface Rollback {
  /** The point as `-restore-at` has named it; see `restoreTargetText`. */
  readonly point: string;
  /** The newest TXID before the rollback. */
  readonly replacedTxid: number;
}

/** What the owner last said about itself. "running" promises a quick answer to a claim. Litestream says nothing, which counts as "quiet". */
export type Presence = "running" | "quiet" | "stopped";

export class DamagedFileError extends Error {}
class NewerFileError extends Error {}

/** Whether an error may mean damage. A file system reports a wrong checksum in this way, but also a passing outage. */
export const isIoError = (error: unknown): boolean => error instanceof FileError && error.code === "EIO";

/** Resolves to false if the store refuses the request. */
const unlessRefused = (request: Promise<boolean>): Promise<boolean> =>
  request.catch((error: unknown) => {
    if (isError(error) && error.name === "StoreRefusal") return false;
    throw error;
  });

/** Waits for a write that shipping can do without. Returns false if the store refuses it. */
const isAccepted = (write: Promise<unknown>): Promise<boolean> => unlessRefused(write.then(() => true));

/** Identifies a file within a backup replica. */
type FilePlace = Pick<ReplicaFile, "level" | "first" | "last">;

/** The files of a backup replica in its store. Calls reject with an error written for the operator. */
export class BackupReplica {
  readonly name: string;
  readonly chargesRequests: boolean;
  readonly mayLoseWrites: boolean;
  readonly #place: ReplicaPlace;
  readonly #recipients: Recipients | null;
  /** Monotonic time until which the bucket is taken to refuse reads. */
  #unreadableUntilMs = Number.NEGATIVE_INFINITY;

  /** With `recipients`, new files are encrypted. */
  constructor(place: ReplicaPlace, recipients: Recipients | null = null) {
    this.#recipients = recipients;
    this.name = place.name;
    this.chargesRequests = place.store.chargesRequests === true;
    this.mayLoseWrites = place.store.mayLoseWrites === true;
    this.#place = place;
  }

  /** Checks for conditional writes, the only arbiter between two leaders. Returns why the store is unsuitable, or null. */
  async probe(signal: AbortSignal, warn: (text: string) => void): Promise<string | null> {
    const { store, layout } = this.#place;
    const key = layout.ownKey(probeFile);
    const unfit = (fault: string): string =>
      `the store ${fault}, so two leaders could damage the replica. Use another store, or -auto-backup`;
    const fault = (await store.conditionError?.(key, signal)) ?? null;
    if (fault === "unknown") return unfit("has no conditional writes (If-None-Match)");
    if ((await this.#putProbe(signal)) === "stored" && (await this.#putProbe(signal)) === "stored")
      return unfit("overwrites files although it is told not to");
    // A backup with a small risk is better than no backup.
    if (fault !== null)
      warn(
        "the store ignores conditions for large files, so two leaders that finish one at the same moment could damage the replica. Upgrade the store",
      );
    return null;
  }

  #putProbe(signal: AbortSignal): Promise<"stored" | "exists"> {
    const { store, layout } = this.#place;
    return store.put(layout.ownKey(probeFile), new Uint8Array(0), { ifAbsent: true, isDisposable: true }, signal);
  }

  /** Resolves once the store serves a read or answers a write. Either is enough, because a store that refuses one may still take uploads. */
  async reach(signal: AbortSignal): Promise<void> {
    const reached = new AbortController();
    const stop = AbortSignal.any([signal, reached.signal]);
    // The write is left to finish, because aborting it would leave a scratch file in a directory.
    const write = isAccepted(this.#putProbe(signal));
    // If both fail, the write's error is the one that explains why nothing is uploaded.
    await Promise.any([write, this.owner(stop)]).catch(() => write);
    reached.abort();
  }

  /** Gets any response from a bucket. One that refuses reads may still take writes, so each failure switches between the two. */
  async #askForDate(clock: Clock, signal: AbortSignal): Promise<void> {
    const { store, layout } = this.#place;
    const reads = clock.monotonicMs() >= this.#unreadableUntilMs;
    try {
      await unlessAborted<unknown>(
        signal,
        reads ? store.head(layout.ownKey(probeFile), signal) : this.#putProbe(signal),
      );
    } catch (error) {
      this.#unreadableUntilMs = clock.monotonicMs() + (reads ? readPauseMs : 0);
      throw error;
    }
  }

  /** Reads a bucket's clock from the `Date` of a response, and any other from the date of a new file. Null if it tells no time. */
  async readClock(clock: Clock, signal: AbortSignal): Promise<ClockReading | null> {
    const { store, layout } = this.#place;
    const key = layout.ownKey(probeFile);
    if (store.clockAheadMs !== undefined) {
      await this.#askForDate(clock, signal);
      const offsetMs = clock.nowMs() + store.clockAheadMs - clock.monotonicMs();
      if (!Number.isNaN(offsetMs)) return { offsetMs, mayBeOwn: false };
    }
    const sentMs = clock.monotonicMs();
    if (!(await isAccepted(store.put(key, new Uint8Array(0), { isDisposable: true }, signal)))) return null;
    const atMs = (sentMs + clock.monotonicMs()) / 2;
    const dateMs = (await store.head(key, signal))?.modifiedMs ?? 0;
    return dateMs > 0 ? { offsetMs: dateMs - atMs, mayBeOwn: store.mayShareClock === true } : null;
  }

  async presence(clusterId: string | null, signal: AbortSignal): Promise<Presence> {
    const [writer, state] = await this.#readLines(presenceFile, signal);
    return writer === clusterId && (state === "running" || state === "stopped") ? state : "quiet";
  }

  /** Does nothing on a store that forbids overwriting, where no successor can record itself as the owner either. */
  async setPresence(clusterId: string, presence: Presence, signal: AbortSignal): Promise<void> {
    await isAccepted(this.#writeLines(presenceFile, [clusterId, presence], false, signal));
  }

  async owner(signal: AbortSignal): Promise<ReplicaOwner> {
    const [clusterId, successorId, inherited, txid, checksum = ""] = await this.#readLines(ownerFile, signal);
    const shared = /^\d+$/.test(checksum) ? { txid: Number(txid), checksum: BigInt(checksum) } : null;
    return {
      clusterId: clusterId || null,
      successorId: successorId || null,
      shared,
      inheritedTxid: Number(inherited) || 0,
    };
  }

  /** Replaces the IDs in `before`. Does nothing if there were none and another node has just set them. */
  async setOwner(owner: ReplicaOwner, before: ReplicaOwner, signal: AbortSignal): Promise<void> {
    const found = this.mayLoseWrites ? await this.#readLines(ownerFile, signal) : [];
    const isBlank = found.length === 1 && found[0] === "";
    const ifAbsent = before.clusterId === null && before.successorId === null && !isBlank;
    const lines = [owner.clusterId ?? "", owner.successorId ?? "", owner.inheritedTxid];
    if (owner.shared !== null) lines.push(owner.shared.txid, String(owner.shared.checksum));
    return this.#writeLines(ownerFile, lines, ifAbsent, signal);
  }

  async claim(signal: AbortSignal): Promise<ReplicaClaim | null> {
    const [clusterId, recovered, state] = await this.#readLines(claimFile, signal);
    return clusterId ? { clusterId, recoveredMs: Number(recovered), isOpen: state === "open" } : null;
  }

  setClaim({ clusterId, recoveredMs, isOpen }: ReplicaClaim, signal: AbortSignal): Promise<void> {
    return this.#writeLines(claimFile, [clusterId, recoveredMs, isOpen ? "open" : "closed"], false, signal);
  }

  /** Returns the recorded rollbacks, oldest first. */
  async rollbacks(signal: AbortSignal): Promise<readonly Rollback[]> {
    return (await this.#readLines(rollbacksFile, signal)).flatMap((line) => {
      const [point, replaced] = line.split(" ");
      return point ? { point, replacedTxid: Number(replaced) } : [];
    });
  }

  async addRollback(added: Rollback, signal: AbortSignal): Promise<void> {
    const others = (await this.rollbacks(signal)).filter(({ point }) => point !== added.point);
    const lines = [...others, added].map(({ point, replacedTxid }) => `${point} ${replacedTxid}`);
    await this.#writeLines(rollbacksFile, lines.slice(-rollbacksMax), false, signal);
  }

  /** Lists the files of all levels, or of one. */
  async files(signal: AbortSignal, levels: readonly number[] = allLevels): Promise<readonly ReplicaFile[]> {
    const { store, layout } = this.#place;
    const files: ReplicaFile[] = [];
    for (const level of levels) {
      const prefix = layout.fileKey(level, "");
      for await (const { key, sizeBytes, modifiedMs } of store.list(prefix, null, signal)) {
        const range = parseLtxName(key.slice(prefix.length));
        if (range !== null) files.push({ ...range, level, key, sizeBytes, modifiedMs });
      }
    }
    if (files.length === 0) await this.#rejectFormerLayout(signal);
    return files;
  }

  /** A replica in a former layout must not pass for an empty one, or an application would start without its data. */
  async #rejectFormerLayout(signal: AbortSignal): Promise<void> {
    const { store, layout } = this.#place;
    for (const dir of layout.formerDirs ?? []) {
      // Some stores allow no such keys, and refuse to list them.
      if (await unlessRefused(store.hasDir(dir, signal, formerKeyForm)))
        throw new Error(
          `expected the replica at the top of the bucket, found it under "${dir}/", where Litestream before 0.5.19 put it: copy its objects to keys without "${dir}/", or restore it with Litestream and load the file`,
        );
    }
  }

  /** Resolves to null if there is no such file. */
  async header({ level, first, last }: FilePlace, signal: AbortSignal): Promise<StoredHeader | null> {
    const key = this.#place.layout.fileKey(level, ltxName(first, last));
    const bytes = await this.#read(key, 0, ltxHeaderBytes, signal);
    if (bytes === null) return null;
    if (!beginsAsAge(bytes)) return { ...checked(key, parseLtxHeader(bytes)), recipientsId: null };
    const head = await this.#read(key, 0, labelEndAt(ltxHeaderBytes), signal);
    if (head === null) return null;
    const label = parseLabel(head);
    if (label === null) throw new DamagedFileError(fileError(key, "is damaged, or was encrypted by another program"));
    return { ...checked(key, parseLtxHeader(label.bytes)), recipientsId: label.recipientsId };
  }

  /** Resolves to null if the file is missing or its header can't be read. */
  intactHeader(file: FilePlace, signal: AbortSignal): Promise<StoredHeader | null> {
    return this.header(file, signal).catch((error: unknown) => {
      if (error instanceof DamagedFileError || error instanceof NewerFileError || isIoError(error)) return null;
      throw error;
    });
  }

  /** Resolves to null if there is no such file. */
  contents({ key }: ReplicaFile, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | null> {
    return this.#place.store.get(key, null, signal);
  }

  /** Tells whether any of these files is encrypted differently than new ones are. Throws if new ones would be plaintext. */
  needsReencryption(headers: readonly (StoredHeader | null)[]): boolean {
    return headers.some((header) => header !== null && needsReencryption(header.recipientsId, this.#recipients));
  }

  /** Returns the pages changed by these files, in level 0 or above, or null if a file is missing. */
  async changedPages({ first, last }: TxidRange, signal: AbortSignal): Promise<PageSet | null> {
    const chain = chainOf(await this.files(signal), first - 1, last);
    if (chain === null) return null;
    const pages = new PageSet();
    const waiting = [...chain];
    const read = async (): Promise<void> => {
      for (let file = waiting.pop(); file !== undefined; file = waiting.pop())
        pages.add(await (this.#recipients === null ? this.#pagesOf(file, signal) : this.#labelledPages(file, signal)));
    };
    await Promise.all(Array.from({ length: readsMax }, read));
    return pages;
  }

  /** Stores a file unless one with this name already exists. */
  async put(
    level: number,
    header: LtxHeader,
    pages: PageSet,
    plain: ReadableStream<Uint8Array>,
    signal: AbortSignal,
  ): Promise<"stored" | "exists"> {
    const { store, layout } = this.#place;
    const { first, last, timeMs } = header;
    const body = this.#recipients === null ? plain : await this.#recipients.encrypt(plain, labelOf(header, pages));
    return store.put(layout.fileKey(level, ltxName(first, last)), body, { ifAbsent: true, timeMs }, signal);
  }

  remove(files: readonly ReplicaFile[], signal: AbortSignal): Promise<void> {
    return this.#place.store.remove(
      files.map(({ key }) => key),
      signal,
    );
  }

  /** Gives a file a name that restores ignore. It is kept because a format that this version doesn't know also looks like damage. */
  async setAside(file: ReplicaFile, signal: AbortSignal): Promise<void> {
    const body = await this.contents(file, signal);
    if (body === null) return;
    await this.#place.store.put(`${file.key}.damaged`, body, {}, signal);
    await this.remove([file], signal);
  }

  /** A missing file has no lines, and one that a power failure has zeroed has a single empty line. */
  async #readLines(name: string, signal: AbortSignal): Promise<readonly string[]> {
    const { store, layout } = this.#place;
    const body = await store.get(layout.ownKey(name), null, signal);
    return body === null ? [] : (await new Response(body).text()).replaceAll("\0", "").split("\n");
  }

  async #writeLines(
    name: string,
    lines: readonly (string | number)[],
    ifAbsent: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, layout } = this.#place;
    await store.put(layout.ownKey(name), new TextEncoder().encode(`${lines.join("\n")}\n`), { ifAbsent }, signal);
  }

  async #pagesOf({ key, sizeBytes }: ReplicaFile, signal: AbortSignal): Promise<Uint32Array> {
    for (let tailBytes = tailBytesMin; ;) {
      const tail = await this.#read(key, Math.max(0, sizeBytes - tailBytes), sizeBytes, signal);
      if (tail === null) throw new Error(`${key} has been removed`);
      const index = checked(key, readPageIndex(tail));
      if (index.type === "pages") return index.pgnos;
      tailBytes = index.tailBytes;
    }
  }

  async #labelledPages({ key, sizeBytes }: ReplicaFile, signal: AbortSignal): Promise<Uint32Array | "all"> {
    const head = await this.#read(key, 0, Math.min(sizeBytes, labelEndAt(pagesAt + 4 * labelPagesMax)), signal);
    if (head === null) throw new Error(`${key} has been removed`);
    return pagesIn(parseLabel(head)?.bytes ?? new Uint8Array(0));
  }

  async #read(key: string, from: number, to: number, signal: AbortSignal): Promise<Uint8Array | null> {
    const body = await this.#place.store.get(key, { from, to }, signal);
    return body === null ? null : new Uint8Array(await new Response(body).arrayBuffer());
  }
}

/** A label has the LTX header. If the pages are few, their count and their numbers follow, as little-endian 32-bit integers. */
function labelOf(header: LtxHeader, pages: PageSet): Uint8Array {
  const [pgnos = new Uint32Array(0), more] = pages.lists(header, labelPagesMax);
  const lists = more === undefined ? [Uint32Array.of(pgnos.length), pgnos] : [];
  return joinBytes([encodeLtxHeader(header), ...lists.map(({ buffer }) => new Uint8Array(buffer))]);
}

function pagesIn(label: Uint8Array): Uint32Array | "all" {
  if (label.length < pagesAt || label.length % 4 !== 0) return "all";
  const numbers = new Uint32Array(label.slice(ltxHeaderBytes).buffer);
  return numbers[0] === numbers.length - 1 ? numbers.subarray(1) : "all";
}

/** Returns the error for an unusable file. `fault` completes the sentence "the file …". */
export const fileError = (key: string, fault: string): string =>
  `the file ${key} ${fault}. Move it away and try again: other files may lead to the same state`;

function checked<T>(key: string, parsed: Outcome<T>): T {
  if (parsed.ok) return parsed.value;
  const message = fileError(key, parsed.error);
  throw parsed.error === newerVersionError ? new NewerFileError(message) : new DamagedFileError(message);
}
