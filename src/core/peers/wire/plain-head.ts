/** Sizes of the values after the tags 0xca to 0xd3, which are floats and integers. */
const numberBytes: readonly number[] = [4, 8, 1, 2, 4, 8, 1, 2, 4, 8];
/** Sizes of the lengths after the tags of bytes, strings and arrays. */
const lengthBytes: Readonly<Record<number, number>> = { 196: 1, 197: 2, 198: 4, 217: 1, 218: 2, 219: 4, 220: 2 };
const arrayTag = 0xdc;
/** Far more than any header of a guest has. */
const valuesMax = 512;

/**
 * Returns whether MessagePack holds one small `HeadValue` and nothing else. A header from an untrusted peer must pass this first, because
 * msgpackr allocates an array of any announced length, and its extensions build regular expressions and huge integers.
 */
export function isPlainHead(bytes: Uint8Array): boolean {
  let at = 0;
  let values = 1;
  for (let read = 0; read < values; read++) {
    const tag = bytes[at++];
    if (tag === undefined || values > valuesMax) return false;
    const width = lengthBytes[tag] ?? 0;
    let length = 0;
    for (const end = at + width; at < end; at++) length = length * 256 + (bytes[at] ?? 0);
    if (tag === arrayTag) values += length;
    else if (tag >> 4 === 0x9) values += tag & 0x0f;
    else at += width > 0 ? length : fixedBytes(tag);
  }
  return at === bytes.length;
}

/** Returns the size of what follows a tag that has no length field, or infinity for a map or an extension. */
function fixedBytes(tag: number): number {
  const isWholeValue = tag < 0x80 || tag >= 0xe0 || tag === 0xc0 || tag === 0xc2 || tag === 0xc3;
  if (isWholeValue) return 0;
  const isShortString = tag >= 0xa0 && tag < 0xc0;
  return isShortString ? tag & 0x1f : (numberBytes[tag - 0xca] ?? Number.POSITIVE_INFINITY);
}
