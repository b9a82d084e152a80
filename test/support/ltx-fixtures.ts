import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createHasher, joinBytes } from "../../src/core/base/mod.ts";
import { type LtxHeader, LtxReader, LtxWriter } from "../../src/core/storage/ltx/mod.ts";

const hasher = await createHasher();

/** The directory with replicas that Litestream has written. */
export const replicas: string = join(import.meta.dirname, "../fixtures/litestream");

/** Paths of all LTX files in a directory: an absolute path, or a name in `replicas`. */
export const ltxFiles = (dir: string): readonly string[] =>
  readdirSync(resolve(replicas, dir), { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ltx"))
    .map((path) => resolve(replicas, dir, path))
    .sort();

export const readFixture = (path: string): Uint8Array<ArrayBuffer> => Uint8Array.from(readFileSync(path));

export type Pages = ReadonlyMap<number, Uint8Array>;

export function writeLtx(header: LtxHeader, pages: Pages): Uint8Array<ArrayBuffer> {
  const writer = new LtxWriter(header, hasher);
  return joinBytes([writer.begin(), ...Array.from(pages, ([pgno, page]) => writer.page(pgno, page)), writer.end()]);
}

export interface ReadFile {
  readonly header: LtxHeader | null;
  readonly pages: Pages;
  /** Null if the file is sound. */
  readonly fault: string | null;
}

/** Reads a file in chunks of this size. */
export function readLtx(file: Uint8Array, chunkBytes: number = file.length || 1): ReadFile {
  const reader = new LtxReader(hasher);
  const pages = new Map<number, Uint8Array>();
  const result = (fault: string | null): ReadFile => ({ header: reader.header, pages, fault });
  for (let at = 0; at < file.length; at += chunkBytes) {
    reader.feed(file.subarray(at, at + chunkBytes));
    for (;;) {
      const page = reader.next();
      if (!page.ok) return result(page.error);
      if (page.value === null) break;
      pages.set(page.value.pgno, page.value.bytes.slice());
    }
  }
  const end = reader.end();
  return result(end.ok ? null : end.error);
}
