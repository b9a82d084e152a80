/** Credentials of HTTP's Basic scheme (RFC 7617). Each character is one byte of the UTF-8 text. */
export interface BasicCredentials {
  readonly username: string;
  readonly password: string;
}

/** Longer than any legitimate header. */
const headerLengthMax = 8 * 1024;

const base64 = /^(?:basic|bearer) ((?:[a-z0-9+/]{4})*(?:[a-z0-9+/]{2}==|[a-z0-9+/]{3}=)?)$/i;
const plain = /^bearer ([^:]+:.*)$/i;

/**
 * Parses an `Authorization` header, and returns null if it is malformed. The first `:` ends the name. Clients that can only send a token
 * may use the Bearer scheme with `name:password`, either plain or in base64.
 */
export function readBasicHeader(header: string | null): BasicCredentials | null {
  if (header === null || header.length > headerLengthMax) return null;
  const encoded = base64.exec(header)?.[1];
  const text = encoded === undefined ? plain.exec(header)?.[1] : String.fromCharCode(...Uint8Array.fromBase64(encoded));
  const colon = text?.indexOf(":") ?? -1;
  return text === undefined || colon < 0 ? null : { username: text.slice(0, colon), password: text.slice(colon + 1) };
}

/** Returns the header's value for a name and a password. */
export const basicHeader = (username: string, password: string): string =>
  `Basic ${new TextEncoder().encode(`${username}:${password}`).toBase64()}`;

/** Encodes a string as UTF-8, with one character of the result per byte. */
export const byteText = (text: string): string =>
  Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");

/** Reverses `byteText`. */
export const textOfBytes = (bytes: string): string => new TextDecoder().decode(bytesOf(bytes));

export const bytesOf = (bytes: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(bytes, (character) => character.charCodeAt(0));
