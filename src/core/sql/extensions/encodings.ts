/** A binary-to-text encoding. */
interface Encoding {
  encode(bytes: Uint8Array): string;
  /** Returns null if the string is not valid in this encoding. */
  decode(text: string): Uint8Array | null;
}

const decoder = new TextDecoder();
const encoder = new TextEncoder();
const noLetter = 0xff;

/** Returns the bits of `values`, which have `fromBits` each, in groups of `toBits`. Zeros fill the last group. */
function regroup(values: Uint8Array, fromBits: number, toBits: number): Uint8Array {
  const groups = new Uint8Array(Math.ceil((values.length * fromBits) / toBits));
  const mask = (1 << toBits) - 1;
  let [rest, restBits, at] = [0, 0, 0];
  for (let from = 0; from < values.length; from++) {
    rest = ((rest << fromBits) | (values[from] ?? 0)) & 0xffff;
    for (restBits += fromBits; restBits >= toBits; restBits -= toBits)
      groups[at++] = (rest >> (restBits - toBits)) & mask;
  }
  if (restBits > 0) groups[at] = (rest << (toBits - restBits)) & mask;
  return groups;
}

/** Returns an encoding in which a letter stands for `bits` bits. `=` fills the last group of letters. */
function ofBits(letters: string, bits: number, groupLetters: number): Encoding {
  const codes = encoder.encode(letters);
  const valuesByCode = new Uint8Array(256).map((_, code) => (codes.includes(code) ? codes.indexOf(code) : noLetter));
  const padded = (text: string): string => text.padEnd(Math.ceil(text.length / groupLetters) * groupLetters, "=");
  return {
    encode: (bytes) => padded(decoder.decode(regroup(bytes, 8, bits).map((value) => codes[value] ?? 0))),
    decode(text) {
      const [unpadded = ""] = text.split("=", 1);
      const values = encoder.encode(unpadded);
      for (let at = 0; at < values.length; at++) values[at] = valuesByCode[values[at] ?? 0] ?? noLetter;
      const length = Math.floor((values.length * bits) / 8);
      // The letters and the padding are as many as the bytes demand.
      const isWhole = Math.ceil((length * 8) / bits) === values.length && text === padded(unpadded);
      return isWhole && !values.includes(noLetter) ? regroup(values, bits, 8).subarray(0, length) : null;
    },
  };
}

/** Ascii85 without `<~` and `~>`: five letters for four bytes, and `z` for four zeros. */
const base85: Encoding = {
  encode(bytes) {
    const parts: string[] = [];
    for (let from = 0; from < bytes.length; from += 4) {
      const four = bytes.subarray(from, from + 4);
      let value = 0;
      for (let at = 0; at < 4; at += 1) value = value * 256 + (four[at] ?? 0);
      const letters = [0, 0, 0, 0, 0];
      for (let at = 4; at >= 0; at -= 1) {
        letters[at] = (value % 85) + 33;
        value = Math.floor(value / 85);
      }
      const isZero = four.length === 4 && letters.every((letter) => letter === 33);
      parts.push(isZero ? "z" : String.fromCharCode(...letters.slice(0, four.length + 1)));
    }
    return parts.join("");
  },
  decode(text) {
    if (!/^[!-uz]*$/.test(text)) return null;
    const whole = text.replaceAll("z", "!!!!!");
    const bytes = new Uint8Array(Math.floor((whole.length * 4) / 5));
    if (whole.length % 5 === 1) return null;
    for (let from = 0; from < whole.length; from += 5) {
      let value = 0;
      for (let at = from; at < from + 5; at += 1)
        value = value * 85 + (at < whole.length ? whole.charCodeAt(at) - 33 : 84);
      if (value >= 2 ** 32) return null;
      for (let at = 0; at < 4; at += 1) {
        const place = (from / 5) * 4 + at;
        if (place < bytes.length) bytes[place] = value / 2 ** (24 - at * 8);
      }
    }
    return bytes;
  },
};

const url: Encoding = {
  encode(bytes) {
    const text = Array.from(bytes, (byte) => {
      const letter = String.fromCharCode(byte);
      return /[\w.~-]/.test(letter) ? letter : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
    });
    return text.join("");
  },
  decode(text) {
    if (/%(?![\da-f]{2})/i.test(text)) return null;
    const source = encoder.encode(text);
    const bytes = new Uint8Array(source.length);
    let length = 0;
    for (let from = 0; from < source.length; from += 1) {
      const isEscape = source[from] === 0x25;
      bytes[length] = isEscape
        ? Number.parseInt(String.fromCharCode(source[from + 1] ?? 0, source[from + 2] ?? 0), 16)
        : (source[from] ?? 0);
      length += 1;
      if (isEscape) from += 2;
    }
    return bytes.subarray(0, length);
  },
};

const upper = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
const hex = ofBits("0123456789abcdef", 4, 2);

const encodings = new Map<string, Encoding>([
  ["base32", ofBits(`${upper}234567`, 5, 8)],
  ["base64", ofBits(`${upper}${upper.toLowerCase()}0123456789+/`, 6, 4)],
  ["base85", base85],
  ["hex", { ...hex, decode: (text) => hex.decode(text.toLowerCase()) }],
  ["url", url],
]);

/** Throws for an unknown name. */
export function encodingOf(name: string): Encoding {
  const encoding = encodings.get(name);
  if (encoding === undefined) throw new Error(`unknown encoding: ${name}`);
  return encoding;
}
