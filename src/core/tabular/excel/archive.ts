/**
 * Unpacks the files of a ZIP archive piece by piece. fflate's own readers need it all in memory, or guess where a file ends, and zip.js
 * adds 126 kB and refuses some workbooks that this reader accepts.
 */
import { Inflate, ZipPassThrough } from "fflate";

/** The host's limits on the memory and time for reading a file. */
export interface Allowance {
  /** Is called before more memory is taken. Throws if there is none. */
  take(bytes: number): void;
  /** Lets other work run. */
  pause(): Promise<void>;
}

/** The bytes of an archive, in memory or on a disk. */
export interface ArchiveBytes {
  readonly length: number;
  subarray(from: number, to: number): Uint8Array;
}

/** A function that unpacks each file that is not empty, by its path in lower case. */
export type Archive = ReadonlyMap<string, () => Iterable<Uint8Array>>;

/** Packed bytes that are unpacked at once. They become a thousand times as many at most. */
const packedBytesMax = 2048;
/** Twice the longest stored block. fflate would collect any amount of bytes that yield nothing. */
const idleBytesMax = 131_072;
const memoryPerFile = 300;
/** Stands for a number that is in a ZIP64 record. */
const inZip64 = 0xffff_ffff;

function viewOf(bytes: ArchiveBytes, from: number, length: number): DataView {
  if (from < 0 || from + length > bytes.length) throw new Error("the archive is cut off");
  return new DataView(new Uint8Array(bytes.subarray(from, from + length)).buffer);
}

const pathIn = (name: DataView): string => new TextDecoder().decode(name).toLowerCase().replaceAll("\\", "/");

/** Yields the content of a file, and then throws if its CRC-32 is not `crc`. Some writers omit that, and write 0. */
function* unpack(bytes: ArchiveBytes, offset: number, length: number, crc: number): Generator<Uint8Array> {
  const head = viewOf(bytes, offset, 30);
  const start = offset + 30 + head.getUint16(26, true) + head.getUint16(28, true);
  const checksum = Object.assign(new ZipPassThrough(""), { ondata: () => undefined });
  let [chunk, idleBytes]: [Uint8Array, number] = [new Uint8Array(0), 0];
  const inflate = head.getUint16(8, true) === 0 ? null : new Inflate((unpacked) => (chunk = unpacked));
  for (let at = 0; at < length; at += packedBytesMax) {
    const isLast = at + packedBytesMax >= length;
    chunk = new Uint8Array(viewOf(bytes, start + at, isLast ? length - at : packedBytesMax).buffer);
    inflate?.push(chunk, isLast);
    checksum.push(chunk, isLast);
    idleBytes = chunk.length === 0 ? idleBytes + packedBytesMax : 0;
    if (idleBytes > idleBytesMax) throw new Error("a file is damaged");
    yield chunk;
  }
  if (crc !== 0 && checksum.crc >>> 0 !== crc) throw new Error("a file has a wrong checksum");
}

/** Reads the central directory at the end of an archive. */
export async function archiveOf(bytes: ArchiveBytes, allowance: Allowance): Promise<Archive> {
  const tailStart = Math.max(0, bytes.length - 65_557);
  const tail = viewOf(bytes, tailStart, bytes.length - tailStart);
  let end = tail.byteLength - 22;
  while (tail.getUint32(end, true) !== 0x0605_4b50) end--;
  let at = tail.getUint32(end + 16, true);
  if (at === inZip64) at = viewOf(bytes, tail.getUint32(end - 12, true), 56).getUint32(48, true);
  const files = new Map<string, () => Iterable<Uint8Array>>();
  while (viewOf(bytes, at, 4).getUint32(0, true) === 0x0201_4b50) {
    const head = viewOf(bytes, at, 46);
    const [nameBytes = 0, extraBytes = 0, commentBytes = 0] = [28, 30, 32].map((field) => head.getUint16(field, true));
    allowance.take(memoryPerFile + nameBytes);
    const extra = viewOf(bytes, at + 46 + nameBytes, extraBytes);
    let wide = 0;
    while (wide + 4 <= extraBytes && extra.getUint16(wide, true) !== 1) wide += 4 + extra.getUint16(wide + 2, true);
    const [, length = 0, offset = 0] = [24, 20, 42].map((field) => {
      if (head.getUint32(field, true) !== inZip64) return head.getUint32(field, true);
      wide += 8;
      return extra.getUint32(wide - 4, true);
    });
    const [path, crc] = [pathIn(viewOf(bytes, at + 46, nameBytes)), head.getUint32(16, true)];
    // No checksum covers a name, and without its styles a workbook would seem to have no dates.
    if (path !== pathIn(viewOf(bytes, offset + 30, nameBytes))) throw new Error("the directory is damaged");
    if (crc !== 0 || head.getUint32(24, true) !== 0) files.set(path, () => unpack(bytes, offset, length, crc));
    at += 46 + nameBytes + extraBytes + commentBytes;
    await allowance.pause();
  }
  if (![0x0605_4b50, 0x0606_4b50].includes(viewOf(bytes, at, 4).getUint32(0, true)))
    throw new Error("the directory is damaged");
  return files;
}
