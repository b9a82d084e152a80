import * as fc from "fast-check";
import { expect, test } from "vitest";
import { equalBytes } from "../../../src/core/base/mod.ts";
import { BufferedFile, FileError, type TemporaryFile } from "../../../src/core/ports/mod.ts";

const blockBytes = 64 * 1024;
const blocks = 4;

/** A file in memory, which can't grow while `isFull` is set. */
class PlainFile implements TemporaryFile {
  readonly #bytes = new Uint8Array(blocks * blockBytes);
  #sizeBytes = 0;
  isFull = false;
  writes = 0;

  readAt(into: Uint8Array, position: number): number {
    const found = this.#bytes.subarray(position, Math.min(this.#sizeBytes, position + into.length));
    into.set(found);
    return found.length;
  }

  writeAt(from: Uint8Array, position: number): void {
    if (this.isFull && position + from.length > this.#sizeBytes) throw new FileError("ENOSPC", "no space left");
    this.writes++;
    this.#bytes.set(from, position);
    this.#sizeBytes = Math.max(this.#sizeBytes, position + from.length);
  }

  truncate(sizeBytes: number): void {
    this.#bytes.fill(0, sizeBytes);
    this.#sizeBytes = sizeBytes;
  }

  close(): void {}
}

function read(file: TemporaryFile, position: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length).fill(255);
  return bytes.fill(0, file.readAt(bytes, position));
}

test("a buffered file reads the same as a plain file after any writes, truncations and disk-full errors", async () => {
  const step = fc.record({
    type: fc.constantFrom("write", "write", "write to a full disk", "truncate"),
    block: fc.nat(blocks - 1),
    at: fc.oneof(fc.constant(0), fc.nat(blockBytes - 1)),
    length: fc.integer({ min: 1, max: blockBytes }),
  });
  const property = fc.property(fc.array(step, { maxLength: 20, size: "max" }), (steps) => {
    const [disk, model] = [new PlainFile(), new PlainFile()];
    const file = new BufferedFile(disk);
    for (const [nth, { type, block, at, length }] of steps.entries()) {
      const position = block * blockBytes + at;
      const bytes = new Uint8Array(Math.min(length, blockBytes - at)).fill(nth + 1);
      disk.isFull = type === "write to a full disk";
      try {
        for (const one of [file, model]) type === "truncate" ? one.truncate(position) : one.writeAt(bytes, position);
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
      }
      expect(equalBytes(read(file, position, bytes.length), read(model, position, bytes.length))).toBe(true);
      for (let from = 0; from < blocks * blockBytes; from += blockBytes)
        expect(equalBytes(read(file, from, blockBytes), read(model, from, blockBytes))).toBe(true);
    }
  });
  await fc.assert(property);
});

test("a buffered file writes pages in blocks, and can overwrite them on a full disk", () => {
  const disk = new PlainFile();
  const file = new BufferedFile(disk);
  const page = new Uint8Array(4096);
  const writeAll = (): void => {
    for (let at = 0; at < 3 * blockBytes; at += page.length) file.writeAt(page, at);
  };
  writeAll();
  expect(disk.writes).toBe(2);
  disk.isFull = true;
  expect(() => file.writeAt(page, 3 * blockBytes)).toThrow("no space left");
  expect(writeAll).not.toThrow();
});

test("a buffered file rejects a read or write that crosses a block boundary", () => {
  const file = new BufferedFile(new PlainFile());
  expect(() => file.writeAt(new Uint8Array(2), blockBytes - 1)).toThrow("within one block");
  expect(() => file.readAt(new Uint8Array(2), blockBytes - 1)).toThrow("within one block");
});
