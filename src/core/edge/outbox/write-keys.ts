/**
 * The idempotency keys of an outbox's writes.
 *
 * A pending or rejected write has its key in its note. Before an applied write leaves the outbox, its key is synced to the file `keys`.
 * That file becomes `keys.old` when it is full, so keys expire by their number, and no wrong clock can make the outbox repeat a write.
 * A key whose write is forgotten is free again, because that write was not applied.
 *
 *     hash of the key (8) | digest of the body (8) | the three parts of the write's ID (4 each) | unused (4)
 */
import { type Hasher, joinBytes } from "../../base/mod.ts";
import type { OutboxTarget } from "../../peers/wire/mod.ts";
import { laneOf, writeIdOf } from "./file-names.ts";
import { asNothingWritten, type OutboxDisk } from "./outbox-disk.ts";
import { originOf, type StoredWrite, type WriteKey } from "./write-note.ts";

const field = { hash: 0, digest: 8, number: 16, position: 20, secret: 24 } as const;
export const keyEntryBytes = 32;
const fileBytesMax = 100_000 * keyEntryBytes;
const encoder = new TextEncoder();

/** The write that was first added with a key. */
export interface KeyOwner {
  readonly id: string;
  readonly digest: string;
  /** True once the write has left the outbox. */
  readonly isApplied?: boolean;
}

/** The content of both files. It is searched as it is, which takes less than a sync, and spares each start from building an index. */
interface AppliedKeys {
  old: DataView;
  readonly recent: Uint8Array;
  recentBytes: number;
}

const hexOf = (value: bigint): string => value.toString(16).padStart(16, "0");
const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export class WriteKeys {
  readonly #disk: OutboxDisk;
  readonly #hasher: Hasher;
  readonly #path: string;
  /** The keys of the pending and the rejected writes, by their hashes. */
  readonly #held = new Map<bigint, KeyOwner>();
  /** Null until the first key is needed. */
  #applied: AppliedKeys | null = null;

  constructor(disk: OutboxDisk) {
    this.#disk = disk;
    this.#hasher = disk.hasher;
    this.#path = `${disk.dir}/keys`;
  }

  get heldCount(): number {
    return this.#held.size;
  }

  keyFor(text: string, body: Uint8Array): WriteKey {
    return { text, digest: hexOf(this.#hasher.hash64(body)) };
  }

  async find(target: OutboxTarget, key: WriteKey): Promise<KeyOwner | null> {
    const hash = this.#hashOf(target, key);
    const held = this.#held.get(hash);
    if (held !== undefined) return held;
    const { old, recent, recentBytes } = await this.#load();
    return ownerIn(viewOf(recent.subarray(0, recentBytes)), hash) ?? ownerIn(old, hash);
  }

  hold(writes: readonly StoredWrite[]): void {
    for (const { id, source, note } of writes)
      if (note.key !== undefined)
        this.#held.set(this.#hashOf(source.target, note.key), { id, digest: note.key.digest });
  }

  release(writes: readonly StoredWrite[]): void {
    for (const { source, note } of writes)
      if (note.key !== undefined) this.#held.delete(this.#hashOf(source.target, note.key));
  }

  /** For writes whose notes can't be read any more. */
  releaseIds(ids: ReadonlySet<string>): void {
    if (ids.size > 0) for (const [hash, { id }] of this.#held) if (ids.has(id)) this.#held.delete(hash);
  }

  /** Durably remembers the keys of writes that are about to leave the outbox. Fails with `NothingWritten`. */
  async remember(writes: readonly StoredWrite[]): Promise<void> {
    const entries = joinBytes(writes.flatMap((write) => this.#entryOf(write) ?? []));
    if (entries.length === 0) return;
    const applied = await this.#load();
    await this.#append(applied, entries).catch(asNothingWritten);
  }

  async #append(applied: AppliedKeys, entries: Uint8Array): Promise<void> {
    const disk = this.#disk;
    for (let left = entries; left.length > 0;) {
      if (applied.recentBytes === fileBytesMax) {
        await disk.files.call("rename", this.#path, `${this.#path}.old`);
        applied.old = viewOf(applied.recent.slice());
        applied.recentBytes = 0;
      }
      const part = left.slice(0, fileBytesMax - applied.recentBytes);
      await disk.using(this.#path, "create", async (file) => {
        await file.call("writeAt", part, applied.recentBytes);
        await file.call("dataSync");
      });
      if (applied.recentBytes === 0) await disk.syncDir();
      applied.recent.set(part, applied.recentBytes);
      applied.recentBytes += part.length;
      left = left.subarray(part.length);
    }
  }

  async #load(): Promise<AppliedKeys> {
    if (this.#applied !== null) return this.#applied;
    const old = await this.#read(`${this.#path}.old`);
    const stored = await this.#read(this.#path);
    const recent = new Uint8Array(fileBytesMax);
    recent.set(stored);
    this.#applied = { old: viewOf(old), recent, recentBytes: stored.length };
    return this.#applied;
  }

  async #read(path: string): Promise<Uint8Array> {
    const bytes = (await this.#disk.readIfPresent(path).catch(asNothingWritten)) ?? new Uint8Array(0);
    return bytes.subarray(0, Math.min(fileBytesMax, bytes.length - (bytes.length % keyEntryBytes)));
  }

  /** Each database has keys of its own, as it has at the hub. */
  #hashOf(target: OutboxTarget, { text }: WriteKey): bigint {
    return this.#hasher.hash64(encoder.encode(JSON.stringify([laneOf(target), text])));
  }

  #entryOf(write: StoredWrite): Uint8Array | null {
    const { key } = write.note;
    if (key === undefined) return null;
    const { number, position, secret } = originOf(write, null);
    const entry = new Uint8Array(keyEntryBytes);
    const view = viewOf(entry);
    view.setBigUint64(field.hash, this.#hashOf(write.source.target, key));
    view.setBigUint64(field.digest, BigInt(`0x${key.digest}`));
    view.setUint32(field.number, number);
    view.setUint32(field.position, position);
    view.setUint32(field.secret, Number.parseInt(secret.slice(-8), 16));
    return entry;
  }
}

function ownerIn(entries: DataView, hash: bigint): KeyOwner | null {
  const firstHalf = Number(hash >> 32n);
  for (let offset = 0, end = entries.byteLength; offset < end; offset += keyEntryBytes) {
    if (entries.getUint32(offset) !== firstHalf || entries.getBigUint64(offset) !== hash) continue;
    const number = entries.getUint32(offset + field.number);
    const secret = hexOf(BigInt(entries.getUint32(offset + field.secret)));
    const id = writeIdOf({ number, secret }, entries.getUint32(offset + field.position));
    return { id, digest: hexOf(entries.getBigUint64(offset + field.digest)), isApplied: true };
  }
  return null;
}
