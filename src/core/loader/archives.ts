import { gunzipSync, unzipSync } from "fflate/browser";

/** Limit for all files of an archive together. */
const unpackedBytesMax = 256 * 1024 * 1024;

/** Fields of a tar header, which has 512 bytes. */
const tar = { block: 512, name: 100, size: 124, sizeEnd: 136, type: 156 } as const;

const decoder = new TextDecoder();

/** Returns the files of a zip archive by their names. Throws if it has folders. */
export function unzip(bytes: Uint8Array): ReadonlyMap<string, Uint8Array> {
  let sum = 0;
  const found = unzipSync(bytes, {
    filter: ({ name, originalSize }) => {
      if (name.includes("/")) throw new TypeError("zip file contains subdirectories");
      sum += originalSize;
      if (sum > unpackedBytesMax) throw new TypeError("the zip file's content is too big");
      return true;
    },
  });
  return new Map(Object.entries(found));
}

/** The same for a tar archive packed by gzip. */
export function untar(packed: Uint8Array): ReadonlyMap<string, Uint8Array> {
  const sizeBytes = new DataView(packed.buffer, packed.byteOffset + packed.length - 4, 4).getUint32(0, true);
  if (sizeBytes > unpackedBytesMax) throw new TypeError("the tar.gz file's content is too big");
  const bytes = gunzipSync(packed);
  const files = new Map<string, Uint8Array>();
  for (let at = 0; at + tar.block <= bytes.length; ) {
    const header = bytes.subarray(at, at + tar.block);
    const [name = ""] = decoder.decode(header.subarray(0, tar.name)).split("\0");
    if (name === "") break;
    const size = Number.parseInt(decoder.decode(header.subarray(tar.size, tar.sizeEnd)), 8);
    if (!(size >= 0)) throw new TypeError("the tar.gz file is damaged");
    const type = String.fromCharCode(header[tar.type] ?? 0);
    const plain = name.replace(/^\.\//, "");
    const start = at + tar.block;
    if (plain.includes("/") || (type === "5" && plain !== ""))
      throw new TypeError("tar.gz file contains subdirectories");
    if (type === "0" || type === "\0") files.set(plain, bytes.subarray(start, start + size));
    at = start + Math.ceil(size / tar.block) * tar.block;
  }
  return files;
}
