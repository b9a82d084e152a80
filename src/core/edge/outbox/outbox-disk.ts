import { type Hasher, messageOf } from "../../base/mod.ts";
import type { AsyncFile, AsyncFiles, OpenMode } from "../../ports/mod.ts";
import { type FileName, formatName, type Source } from "./file-names.ts";
import { doneField, Records } from "./records.ts";

/** A file could not be written, typically because the disk is full, and the outbox is exactly as it was. */
export class NothingWritten extends Error {
  constructor(cause: unknown) {
    super(messageOf(cause), { cause });
  }
}

/** Rethrows the error of a step that has no effect if it fails. */
export function asNothingWritten(error: unknown): never {
  throw new NothingWritten(error);
}

/** The directory of an outbox. Its calls reject with `FileError`. */
export class OutboxDisk {
  readonly files: AsyncFiles;
  readonly dir: string;
  readonly hasher: Hasher;

  constructor(files: AsyncFiles, dir: string, hasher: Hasher) {
    this.files = files;
    this.dir = dir;
    this.hasher = hasher;
  }

  pathOf(name: FileName): string {
    return `${this.dir}/${formatName(name)}`;
  }

  recordsOf({ secret }: Source): Records {
    return new Records(this.hasher, secret);
  }

  /** No file stays open between operations, so their number is free of limits, and one that has been removed is noticed. */
  async using<T>(path: string, mode: OpenMode, use: (file: AsyncFile) => Promise<T>): Promise<T> {
    const file = await this.files.open(path, mode);
    try {
      return await use(file);
    } finally {
      // What was synced is safe, and nothing else is relied on.
      await file.call("close").catch(() => undefined);
    }
  }

  /** Reads from an offset to the end of the file. */
  read(name: FileName, offset = 0): Promise<Uint8Array> {
    return this.#read(this.pathOf(name), offset);
  }

  async readIfPresent(path: string): Promise<Uint8Array | null> {
    return (await this.files.call("exists", path)) ? this.#read(path, 0) : null;
  }

  #read(path: string, offset: number): Promise<Uint8Array> {
    return this.using(path, "read", async (file) =>
      file.readAt(Math.max(0, (await file.call("sizeBytes")) - offset), offset),
    );
  }

  /** Creates or replaces a file atomically. The change is durable after `syncDir`. Fails with `NothingWritten` if the disk is full. */
  async replace(path: string, bytes: Uint8Array): Promise<void> {
    const draft = `${this.dir}/draft`;
    try {
      await this.files.call("remove", draft);
      await this.using(draft, "create", async (file) => {
        await file.call("writeAt", bytes, 0);
        await file.call("dataSync");
      });
    } catch (error) {
      await this.files.call("remove", draft).catch(() => undefined);
      throw new NothingWritten(error);
    }
    await this.files.call("rename", draft, path);
  }

  /** Sets `done` in the records at these offsets, which needs no free space. */
  markDone(name: FileName, offsets: readonly number[], durability: "synced" | "unsynced"): Promise<void> {
    return this.using(this.pathOf(name), "write", async (file) => {
      for (const offset of offsets) await file.call("writeAt", doneField, offset);
      if (durability === "synced") await file.call("dataSync");
    });
  }

  remove(name: FileName): Promise<void> {
    return this.files.call("remove", this.pathOf(name));
  }

  syncDir(): Promise<void> {
    return this.files.call("syncDir", this.dir);
  }
}
