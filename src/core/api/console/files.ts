/// <reference path="./built-files.d.ts" />
import type { BuiltFile } from "./built-file.ts";

/** Loads all files of the console, by their paths below `/console/`. Returns null in a checkout that has not built them. */
export const consoleFiles = (): Promise<ReadonlyMap<string, BuiltFile> | null> =>
  import("../../../../dist/console/files.js").then(
    ({ files }) => files,
    () => null,
  );

/** Returns whether a header `Accept-Encoding` allows gzip. */
export const acceptsGzip = (header: string | undefined): boolean =>
  (header ?? "").split(",").some((coding) => /^\s*gzip\s*(?:;\s*q=(?!0(?:\.0*)?\s*$).*)?$/i.test(coding));

/** Returns the bytes of a file: as they are stored, or else unpacked. */
export async function contentOf({ base64, isGzip }: BuiltFile, mayBeGzip: boolean): Promise<ArrayBuffer> {
  const { buffer } = Uint8Array.fromBase64(base64);
  if (mayBeGzip || !isGzip) return buffer;
  return new Response(new Blob([buffer]).stream().pipeThrough(new DecompressionStream("gzip"))).arrayBuffer();
}
