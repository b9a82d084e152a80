import { hexOf } from "../../base/mod.ts";

/** Container formats that a node does not unpack, by their magic bytes in hex. */
const wrappers: readonly (readonly [start: RegExp, name: string])[] = [
  [/^504b0304/, "a zip archive"],
  [/^377abcaf271c/, "a 7z archive"],
  [/^fd377a585a00/, "compressed with xz"],
  [/^28b52ffd/, "compressed with zstd"],
  [/^6167652d656e6372797074696f6e2e6f72672f76310a2d3e/, "encrypted with age"],
  [/^425a683.314159265359/, "compressed with bzip2"],
  [/^.{514}7573746172(?:00|202000)/, "a tar archive"],
];
/** A tar archive has its magic string after the first file's name. */
const markEndBytes = 265;

/** Returns the error for an upload that is an archive or a form instead of the file itself, and null otherwise. */
export function wrappedFileError(head: Uint8Array): string | null {
  const start = head.subarray(0, markEndBytes);
  if (/^--\S+\r\nContent-Disposition: form-data/i.test(new TextDecoder().decode(start)))
    return "the body is a form (multipart/form-data). Send the file itself: curl --data-binary @FILE, not -F";
  const hex = hexOf(start);
  const name = wrappers.find(([mark]) => mark.test(hex))?.[1];
  return name === undefined ? null : `the file is ${name}. Unpack it, and send what it holds, plain or with gzip`;
}
