import { Budget, isBytes } from "../../base/mod.ts";
import { ResultCode } from "./codes.ts";
import type { Caller, Heap } from "./heap.ts";
import type { VfsFile } from "./page-file.ts";
import type { ScratchDisk, Tenant, WritablePageStore } from "./stores.ts";

const chunkBytes = 64 * 1024;

const bytesMaxDefault = 1024 * 1024 * 1024;
/** Most transactions and sorts need less. */
const memoryBytesMaxDefault = 8 * 1024 * 1024;

export interface ScratchLimits {
  /** Limit for temporary files in memory. Default: 8 MiB. */
  readonly scratchMemoryBytesMax?: number;
  /**
   * Size limit for the instance's temporary files, plus 50 % headroom (see `Budget`). Beyond it, statements fail with
   * SQLITE_FULL. Default: 1 GiB.
   */
  readonly scratchBytesMax?: number;
  /**
   * Creates a disk file for long temporary files, or returns null if the disk is full. Default: temporary files are in
   * memory.
   */
  readonly openScratchDisk?: () => ScratchDisk | null;
}

/** The tenant that a file is charged to, and whether the file holds temporary tables. */
interface Owner {
  readonly tenant: Tenant | null;
  readonly hasTables: boolean;
}

/** Limits the size of an instance's temporary files, in total and per database. */
export class ScratchBudget {
  readonly limits: ScratchLimits;
  readonly space: Budget;
  /** Counts temporary tables once more, for `Tenant.tableBytesMax`. */
  readonly #tables = new Budget(Number.POSITIVE_INFINITY);
  /** Size of the files' parts in memory. */
  #memoryBytes = 0;
  /** A zeroed chunk kept from a closed file. Each write to a named database opens a journal, and allocating would take 25 % of its time. */
  spare: Uint8Array | null = null;

  constructor(limits: ScratchLimits) {
    this.limits = limits;
    const { scratchBytesMax = bytesMaxDefault } = limits;
    this.space = new Budget(scratchBytesMax, { headroomBytes: scratchBytesMax / 2 });
  }

  /** Returns a zeroed chunk, "disk" for a chunk that must be on disk, or null if the limit is reached. */
  allocate({ tenant, hasTables }: Owner): Chunk | null {
    const { scratchMemoryBytesMax = memoryBytesMaxDefault } = this.limits;
    const { name = null, tableBytesMax = Number.POSITIVE_INFINITY } = tenant ?? {};
    if ((hasTables && this.#tables.heldBy(name) > tableBytesMax) || !this.space.reserve(chunkBytes, name)) return null;
    if (hasTables) this.#tables.charge(chunkBytes, name);
    const isMemoryFull = this.#memoryBytes + chunkBytes > scratchMemoryBytesMax;
    if (isMemoryFull && this.limits.openScratchDisk !== undefined) return "disk";
    this.#memoryBytes += chunkBytes;
    const { spare } = this;
    this.spare = null;
    return spare ?? new Uint8Array(chunkBytes);
  }

  free(chunks: readonly Chunk[], { tenant, hasTables }: Owner): void {
    this.space.charge(-chunks.length * chunkBytes, tenant?.name);
    if (hasTables) this.#tables.charge(-chunks.length * chunkBytes, tenant?.name);
    for (const chunk of chunks) if (chunk !== "disk") this.#memoryBytes -= chunkBytes;
  }
}

type Chunk = Uint8Array | "disk";

/**
 * A temporary file of SQLite: the writer's journal, runs of a sort, a materialised subquery or VACUUM's copy. Its bytes
 * are outside of WASM memory, which never shrinks, and on disk once the file is long. Closing deletes the file.
 */
export class ScratchFile implements VfsFile {
  readonly opener: Caller | null;
  readonly #heap: Heap;
  readonly #budget: ScratchBudget;
  readonly #owner: Owner;
  readonly #chunks: Chunk[] = [];
  #disk: ScratchDisk | null = null;
  #sizeBytes = 0;

  constructor(heap: Heap, budget: ScratchBudget, hasTables = false) {
    this.opener = heap.running;
    this.#owner = { tenant: heap.running?.tenant ?? null, hasTables };
    this.#heap = heap;
    this.#budget = budget;
  }

  read(into: number, length: number, offset: number, bytes: Uint8Array = this.#heap.bytes): number {
    const readable = Math.max(0, Math.min(length, this.#sizeBytes - offset));
    for (let done = 0; done < readable;) {
      const at = (offset + done) % chunkBytes;
      const part = Math.min(readable - done, chunkBytes - at);
      const chunk = this.#chunks[(offset + done - at) / chunkBytes];
      if (chunk === undefined) break;
      if (chunk === "disk") {
        const target = bytes.subarray(into + done, into + done + part);
        // The disk file may have holes, or end early, where nothing was written.
        target.fill(0, this.#disk?.readAt(target, offset + done) ?? 0);
      } else copyBytes(chunk, at, bytes, into + done, part);
      done += part;
    }
    if (readable === length) return ResultCode.ok;
    bytes.fill(0, into + readable, into + length);
    return ResultCode.ioErrorShortRead;
  }

  write(from: number, length: number, offset: number): number {
    const bytes = this.#heap.bytes;
    const end = offset + length;
    while (this.#chunks.length * chunkBytes < end) {
      const chunk = this.#budget.allocate(this.#owner);
      if (chunk === null) return ResultCode.full;
      this.#chunks.push(chunk);
    }
    for (let done = 0; done < length;) {
      const at = (offset + done) % chunkBytes;
      const part = Math.min(length - done, chunkBytes - at);
      const chunk = this.#chunks[(offset + done - at) / chunkBytes];
      if (chunk === "disk") {
        this.#disk ??= this.#budget.limits.openScratchDisk?.() ?? null;
        const source = bytes.subarray(from + done, from + done + part);
        if (this.#disk?.writeAt(source, offset + done) !== true) return ResultCode.full;
      } else if (chunk !== undefined) copyBytes(bytes, from + done, chunk, at, part);
      done += part;
    }
    this.#sizeBytes = Math.max(this.#sizeBytes, end);
    return ResultCode.ok;
  }

  truncate(sizeBytes: number): number {
    if (sizeBytes >= this.#sizeBytes) return ResultCode.ok;
    // Keep the first chunk if it is in memory: SQLite empties the journal after every transaction.
    const keptLeast = this.#chunks[0] === "disk" ? 0 : 1;
    const kept = Math.max(keptLeast, Math.ceil(sizeBytes / chunkBytes));
    this.#budget.free(this.#chunks.splice(kept), this.#owner);
    if (this.#chunks.includes("disk")) this.#disk?.truncate(sizeBytes);
    else this.#closeDisk();
    const last = this.#chunks[kept - 1];
    if (last !== "disk") last?.fill(0, sizeBytes - (kept - 1) * chunkBytes, this.#sizeBytes - (kept - 1) * chunkBytes);
    this.#sizeBytes = sizeBytes;
    return ResultCode.ok;
  }

  sizeBytes(): number {
    return this.#sizeBytes;
  }

  close(): void {
    const [first] = this.#chunks;
    if (isBytes(first)) this.#budget.spare = first.fill(0, 0, this.#sizeBytes);
    this.#sizeBytes = 0;
    this.#budget.free(this.#chunks.splice(0), this.#owner);
    this.#closeDisk();
  }

  #closeDisk(): void {
    this.#disk?.close();
    this.#disk = null;
  }
}

/** Copies a few bytes without allocating a view, because the journal writes two small numbers next to every page. */
function copyBytes(from: Uint8Array, fromAt: number, into: Uint8Array, intoAt: number, length: number): void {
  if (length > 16) into.set(from.subarray(fromAt, fromAt + length), intoAt);
  else for (let at = 0; at < length; at++) into[intoAt + at] = from[fromAt + at] ?? 0;
}

const journalHeaderBytes = 28;
const journalMagic = 0xd9d505f9;
/** Offsets of a journal header's fields. */
const JournalField = { records: 8, pageCount: 16, sectorBytes: 20 } as const;
/** A record has the page's number before the page, and a checksum after it. */
const numberBytes = 4;

/**
 * Restores the pages and the size that a database had before the journal's transaction (sqlite.org/fileformat2.html §3). If a page can't
 * be spilled from the cache, SQLite does not roll back. It closes the journal and expects to find it again, but closing deletes it here.
 */
export function playBack(journal: ScratchFile, store: WritablePageStore): void {
  const recordBytes = store.pageSize + 2 * numberBytes;
  const bytes = new Uint8Array(recordBytes);
  const fields = new DataView(bytes.buffer);
  let pageCount = store.pageCount;
  for (let at = 0; at + journalHeaderBytes <= journal.sizeBytes();) {
    journal.read(0, journalHeaderBytes, at, bytes);
    // SQLite completes a header before it writes any of the following pages to the database.
    if (fields.getUint32(0) !== journalMagic) break;
    const sectorBytes = fields.getUint32(JournalField.sectorBytes);
    pageCount = fields.getUint32(JournalField.pageCount);
    at += sectorBytes;
    for (let left = fields.getUint32(JournalField.records); left > 0; left--, at += recordBytes) {
      if (at + recordBytes > journal.sizeBytes()) break;
      journal.read(0, recordBytes, at, bytes);
      const pgno = fields.getUint32(0);
      // Page 1 is never spilled, and the store refuses only pages that it has not changed.
      if (pgno > 1 && pgno <= pageCount) store.writePage(pgno, bytes.subarray(numberBytes, -numberBytes));
    }
    at = Math.ceil(at / sectorBytes) * sectorBytes;
  }
  if (pageCount < store.pageCount) store.truncate(pageCount);
}
