import { done, failed, hexDigit, type Outcome } from "../../base/mod.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const percentSign = 0x25;
const plusSign = 0x2b;
const space = 0x20;

/**
 * Decodes percent escapes, and `+` with `plusIsSpace`. The result may be invalid UTF-8. The error is the first bad escape:
 * three bytes, or fewer at the end.
 */
function percentDecodeBytes(text: string, plusIsSpace: boolean): Outcome<Uint8Array<ArrayBuffer>> {
  const bytes = encoder.encode(text);
  let length = 0;
  for (let i = 0; i < bytes.length; i++) {
    let byte = bytes[i] ?? 0;
    if (byte === percentSign) {
      const high = hexDigit(bytes[i + 1]);
      const low = hexDigit(bytes[i + 2]);
      if (high < 0 || low < 0) return failed(decoder.decode(bytes.subarray(i, i + 3)));
      byte = high * 16 + low;
      i += 2;
    } else if (plusIsSpace && byte === plusSign) {
      byte = space;
    }
    bytes[length++] = byte;
  }
  return done(bytes.subarray(0, length));
}

/** Decodes to a string, in which invalid UTF-8 becomes U+FFFD. */
export function percentDecode(text: string, plusIsSpace: boolean): Outcome<string> {
  if (!text.includes("%") && !(plusIsSpace && text.includes("+"))) return done(text);
  const bytes = percentDecodeBytes(text, plusIsSpace);
  return bytes.ok ? done(decoder.decode(bytes.value)) : bytes;
}

/** A URL's parameters by name. If a name repeats, its first value wins. */
interface QueryString {
  readonly values: ReadonlyMap<string, string>;
  /** The bytes of `q`, which may be invalid UTF-8. Null without `q`. */
  readonly q: Uint8Array<ArrayBuffer> | null;
}

/** Parses a query string by Go's rules. The error is the body of the 400 response. */
export function parseQueryString(raw: string): Outcome<QueryString> {
  if (raw.includes(";")) return failed("invalid semicolon separator in query");
  const values = new Map<string, string>();
  let q: Uint8Array<ArrayBuffer> | null = null;
  for (const pair of raw.split("&")) {
    if (pair === "") continue;
    const equals = pair.indexOf("=");
    const rawValue = equals < 0 ? "" : pair.slice(equals + 1);
    const key = percentDecode(equals < 0 ? pair : pair.slice(0, equals), true);
    if (!key.ok) return badEscape(key.error);
    const value = percentDecode(rawValue, true);
    if (!value.ok) return badEscape(value.error);
    if (values.has(key.value)) continue;
    values.set(key.value, value.value);
    if (key.value === "q") {
      const bytes = percentDecodeBytes(rawValue, true);
      if (bytes.ok) q = bytes.value;
    }
  }
  return done({ values, q });
}

function badEscape(found: string): Outcome<never> {
  return failed(`invalid URL escape ${JSON.stringify(found)}`);
}
