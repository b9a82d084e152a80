/** Returns whether the bytes are equal. Stops at the first difference, so it is not for secrets: see `sameSecret`. */
export function equalBytes(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  let at = 0;
  // Pages are compared in words, which takes a quarter of the steps.
  if (one.length >= 512 && ((one.byteOffset | other.byteOffset) & 3) === 0) {
    const words = new Int32Array(one.buffer, one.byteOffset, one.length >> 2);
    const otherWords = new Int32Array(other.buffer, other.byteOffset, words.length);
    for (let word = 0; word < words.length; word++) if (words[word] !== otherWords[word]) return false;
    at = words.byteLength;
  }
  for (; at < one.length; at++) if (one[at] !== other[at]) return false;
  return true;
}
