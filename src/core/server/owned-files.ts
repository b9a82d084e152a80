import type { DiskSpace, FileHandle, Files, OpenMode } from "../ports/mod.ts";

/** The files that one node has opened on the main thread. */
export class OwnedFiles implements Files {
  readonly #files: Files;
  readonly #open = new Set<OwnedFile>();

  constructor(files: Files) {
    this.#files = files;
  }

  /** Closes the files that are still open. */
  release(): void {
    for (const file of [...this.#open]) file.close();
  }

  open(path: string, mode: OpenMode): FileHandle {
    const file = new OwnedFile(this.#files.open(path, mode), this.#open);
    this.#open.add(file);
    return file;
  }

  exists(path: string): boolean {
    return this.#files.exists(path);
  }

  readPipe(path: string): Uint8Array | null {
    return this.#files.readPipe?.(path) ?? null;
  }

  inode(path: string): string | null {
    return this.#files.inode(path);
  }

  modifiedMs(path: string): number {
    return this.#files.modifiedMs(path);
  }

  setModified(path: string, timeMs: number): void {
    this.#files.setModified(path, timeMs);
  }

  list(dir: string, kind?: "directories"): readonly string[] {
    return this.#files.list(dir, kind);
  }

  remove(path: string): void {
    this.#files.remove(path);
  }

  rename(from: string, to: string): void {
    this.#files.rename(from, to);
  }

  link(from: string, to: string): boolean {
    return this.#files.link(from, to);
  }

  makeDir(path: string): void {
    this.#files.makeDir(path);
  }

  space(dir: string): DiskSpace {
    return this.#files.space(dir);
  }

  syncDir(path: string): void {
    this.#files.syncDir(path);
  }
}

class OwnedFile implements FileHandle {
  readonly #file: FileHandle;
  readonly #open: Set<OwnedFile>;

  constructor(file: FileHandle, open: Set<OwnedFile>) {
    this.#file = file;
    this.#open = open;
  }

  readAt(into: Uint8Array, position: number): number {
    return this.#file.readAt(into, position);
  }

  writeAt(from: Uint8Array, position: number): void {
    this.#file.writeAt(from, position);
  }

  dataSync(): void {
    this.#file.dataSync();
  }

  sizeBytes(): number {
    return this.#file.sizeBytes();
  }

  truncate(sizeBytes: number): void {
    this.#file.truncate(sizeBytes);
  }

  close(): void {
    this.#open.delete(this);
    this.#file.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
