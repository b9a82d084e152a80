import type { DiskSpace, FileHandle, Files, OpenMode } from "../../ports/mod.ts";

/** A copy-on-write overlay of a file system: changes stay in memory, and the disk is only read. */
export class DraftFiles implements Files {
  readonly #files: Files;
  /** Changed files by path; null: removed. */
  readonly #drafts = new Map<string, Draft | null>();

  constructor(files: Files) {
    this.#files = files;
  }

  open(path: string, mode: OpenMode): FileHandle {
    if (mode === "read" && !this.#drafts.has(path)) return this.#files.open(path, "read");
    const draft = this.#draftOf(path);
    return new DraftHandle(draft, draft.origin === null ? null : this.#files.open(draft.origin, "read"));
  }

  exists(path: string): boolean {
    const draft = this.#drafts.get(path);
    return draft === undefined ? this.#files.exists(path) : draft !== null;
  }

  inode(path: string): string | null {
    return this.#files.inode(path);
  }

  modifiedMs(path: string): number {
    return this.exists(path) ? this.#files.modifiedMs(path) : 0;
  }

  setModified(): void {}

  list(dir: string): readonly string[] {
    const start = `${dir}/`;
    const names = new Set(this.#files.list(dir));
    for (const path of this.#drafts.keys()) if (path.startsWith(start)) names.add(path.slice(start.length));
    return [...names].filter((name) => !name.includes("/") && this.exists(start + name)).sort();
  }

  remove(path: string): void {
    this.#drafts.set(path, null);
  }

  rename(from: string, to: string): void {
    this.#drafts.set(to, this.#draftOf(from));
    this.remove(from);
  }

  link(from: string, to: string): boolean {
    if (this.exists(to)) return false;
    this.#drafts.set(to, this.#draftOf(from));
    return true;
  }

  makeDir(): void {}

  space(dir: string): DiskSpace {
    return this.#files.space(dir);
  }

  syncDir(): void {}

  #draftOf(path: string): Draft {
    const known = this.#drafts.get(path);
    if (known !== undefined && known !== null) return known;
    const draft = known === undefined && this.#files.exists(path) ? this.#begin(path) : new Draft(null, 0);
    this.#drafts.set(path, draft);
    return draft;
  }

  #begin(path: string): Draft {
    const handle = this.#files.open(path, "read");
    const sizeBytes = handle.sizeBytes();
    handle.close();
    return new Draft(path, sizeBytes);
  }
}

/** The content of a changed file: a prefix of a file on disk, plus the writes on top of it. */
class Draft {
  /** File on the disk, or null. */
  readonly origin: string | null;
  /** Length of the origin that is still valid. */
  originBytes: number;
  sizeBytes: number;
  readonly writes: { readonly position: number; readonly bytes: Uint8Array }[] = [];

  constructor(origin: string | null, sizeBytes: number) {
    this.origin = origin;
    this.originBytes = sizeBytes;
    this.sizeBytes = sizeBytes;
  }
}

class DraftHandle implements FileHandle {
  readonly #draft: Draft;
  readonly #origin: FileHandle | null;

  constructor(draft: Draft, origin: FileHandle | null) {
    this.#draft = draft;
    this.#origin = origin;
  }

  readAt(into: Uint8Array, position: number): number {
    const { originBytes, sizeBytes, writes } = this.#draft;
    const end = Math.min(position + into.length, sizeBytes);
    if (end <= position) return 0;
    into.fill(0, 0, end - position);
    if (position < originBytes) this.#origin?.readAt(into.subarray(0, Math.min(end, originBytes) - position), position);
    for (const write of writes) {
      const from = Math.max(position, write.position);
      const until = Math.min(end, write.position + write.bytes.length);
      if (from < until) into.set(write.bytes.subarray(from - write.position, until - write.position), from - position);
    }
    return end - position;
  }

  writeAt(from: Uint8Array, position: number): void {
    this.#draft.writes.push({ position, bytes: from.slice() });
    this.#draft.sizeBytes = Math.max(this.#draft.sizeBytes, position + from.length);
  }

  dataSync(): void {}

  sizeBytes(): number {
    return this.#draft.sizeBytes;
  }

  truncate(sizeBytes: number): void {
    const draft = this.#draft;
    draft.originBytes = Math.min(draft.originBytes, sizeBytes);
    draft.sizeBytes = sizeBytes;
    const kept = draft.writes.flatMap(({ position, bytes }) =>
      position < sizeBytes ? [{ position, bytes: bytes.subarray(0, sizeBytes - position) }] : [],
    );
    draft.writes.splice(0, draft.writes.length, ...kept);
  }

  close(): void {
    this.#origin?.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
