import { base32 as strictBase32 } from "@scure/base";

/** A binary-to-text encoding. */
interface Encoding {
  encode(bytes: Uint8Array): string;
  /** Returns null if the string is not valid in this encoding. */
  decode(text: string): Uint8Array | null;
}

const encoder = new TextEncoder();

function nullIfThrown(decode: () => Uint8Array): Uint8Array | null {
  try {
    return decode();
  } catch {
    return null;
  }
}

const hex: Encoding = {
  encode: (bytes) => bytes.toHex(),
  decode: (text) => nullIfThrown(() => Uint8Array.fromHex(text)),
};

/** Requires the padding, and allows no white space. */
const base64: Encoding = {
  encode: (bytes) => bytes.toBase64(),
  decode: (text) => (text.length % 4 !== 0 || /\s/.test(text) ? null : nullIfThrown(() => Uint8Array.fromBase64(text))),
};

/** The library refuses a last letter whose spare bits are set, so the padding is decoded as zeros and then cut off. */
const base32: Encoding = {
  encode: strictBase32.encode,
  decode(text) {
    const letters = text.replace(/(?:=|={3,4}|={6})$/, "");
    const length = Math.floor((letters.length * 5) / 8);
    return nullIfThrown(() => strictBase32.decode(letters.padEnd(text.length, "A")).subarray(0, length));
  },
};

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

const encodings = new Map<string, Encoding>([
  ["base32", base32],
  ["base64", base64],
  ["base85", base85],
  ["hex", hex],
  ["url", url],
]);

/** Throws for an unknown name. */
export function encodingOf(name: string): Encoding {
  const encoding = encodings.get(name);
  if (encoding === undefined) throw new Error(`unknown encoding: ${name}`);
  return encoding;
}
