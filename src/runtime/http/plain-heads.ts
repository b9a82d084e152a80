/**
 * The fast path's parser, for the request line and headers of HTTP/1.1 in their plainest form. `node:http` parses all other forms, and
 * rejects invalid ones.
 *
 * Clients keep sending the same heads, which differ only in their `Content-Length`. So everything else is parsed once into a template,
 * which all connections share. A connection first compares its bytes with its own last template, and never with another client's,
 * because the time of that comparison could reveal credentials.
 */
import { asksForWebSocket } from "../../core/ports/mod.ts";

/** A valid head without the length of its body. */
interface Template {
  /** The bytes before and after the digits of `Content-Length`. Without that header, `before` is the whole head and `after` is null. */
  readonly before: Uint8Array;
  readonly after: Uint8Array | null;
  readonly method: string;
  /** An absolute URL with the target exactly as it was sent. */
  readonly url: string;
  /** By lower-case name. */
  readonly values: ReadonlyMap<string, string>;
  /** Whether the client wants the connection closed after the response. */
  readonly isLast: boolean;
}

const headEnd = "\r\n\r\n";
const plainHead = /^(GET|POST|PUT|DELETE|PATCH|OPTIONS) (\/[!-[\]-~]*) HTTP\/1\.1((?:\r\n[\w-]+:[\t -~]*)+)\r\n\r\n$/;
const plainHost = /^(?:[\w.-]+|\[::1\])(?::(?:\d{1,4}|[1-5]\d{4}))?$/;
const lengthLine = /(\r\ncontent-length:[\t ]*)(0|[1-9]\d{0,14})[\t ]*\r\n/i;
const lengthDigitsMax = 15;
const closing = /(?:^|,)\s*close\s*(?:,|$)/i;
/** Headers that change where a message ends, or what must precede its response. */
const framing = ["transfer-encoding", "expect", "proxy-connection"];
const zero = 0x30;
const encoder = new TextEncoder();

const templatesMax = 64;
/** A full cache starts afresh after this many misses. With a new key in each request, evicting at each miss would only make garbage old. */
const missesMax = 64 * templatesMax;

/** A request line and headers that are unambiguous, and that give the length of the body. */
export class PlainHead {
  readonly template: Template;
  /** Including the empty line at the end. */
  readonly headBytes: number;
  readonly bodyBytes: number;

  constructor(template: Template, headBytes: number, bodyBytes: number) {
    this.template = template;
    this.headBytes = headBytes;
    this.bodyBytes = bodyBytes;
  }

  /** Returns a header by its lower-case name. */
  get(name: string): string | null {
    const value = this.template.values.get(name);
    if (value === undefined) return null;
    return name === "content-length" ? String(this.bodyBytes) : value;
  }

  /** Returns the head at the start of `bytes` if it differs from this one at most in the length of its body. */
  repeatedIn(bytes: Uint8Array): PlainHead | null {
    const { before, after } = this.template;
    if (!hasAt(bytes, 0, before)) return null;
    if (after === null) return this;
    let at = before.length;
    let bodyBytes = 0;
    for (let digit = digitAt(bytes, at); digit >= 0; digit = digitAt(bytes, ++at)) bodyBytes = 10 * bodyBytes + digit;
    const digits = at - before.length;
    const isPlain = digits === 1 || (digits > 1 && digits <= lengthDigitsMax && bytes[before.length] !== zero);
    if (!isPlain || !hasAt(bytes, at, after)) return null;
    return bodyBytes === this.bodyBytes ? this : new PlainHead(this.template, at + after.length, bodyBytes);
  }
}

/** Parses the heads of a server's connections. */
export class PlainHeads {
  /** By the text of the head, with 0 as its length. */
  readonly #templates = new Map<string, Template>();
  #misses = 0;

  /** Parses the request line and headers at the start of `received`, which is Latin-1. Returns "other" unless they are plain and valid. */
  read(received: string): PlainHead | "incomplete" | "other" {
    const end = received.indexOf(headEnd);
    if (end < 0) return "incomplete";
    const text = received.slice(0, end + headEnd.length);
    const found = lengthLine.exec(text);
    const digits = found?.[2] ?? "";
    const lengthAt = found === null ? null : found.index + (found[1]?.length ?? 0);
    const key = lengthAt === null ? text : `${text.slice(0, lengthAt)}0${text.slice(lengthAt + digits.length)}`;
    const template = this.#templates.get(key) ?? this.#add(key, lengthAt);
    return template === null ? "other" : new PlainHead(template, text.length, Number(digits));
  }

  #add(text: string, lengthAt: number | null): Template | null {
    const template = parseTemplate(text, lengthAt);
    if (this.#templates.size === templatesMax && ++this.#misses % missesMax === 0) this.#templates.clear();
    if (template !== null && this.#templates.size < templatesMax) this.#templates.set(text, template);
    return template;
  }
}

/** `lengthAt` is the offset of the 0 that stands for a plain `Content-Length`. Returns null unless the head is plain and valid. */
function parseTemplate(text: string, lengthAt: number | null): Template | null {
  const [, method, target, lines] = plainHead.exec(text) ?? [];
  if (method === undefined || lines === undefined) return null;
  const values = new Map<string, string>();
  for (const line of lines.slice(2).split("\r\n")) {
    const colon = line.indexOf(":");
    const name = line.slice(0, colon).toLowerCase();
    if (values.has(name) || framing.includes(name)) return null;
    values.set(name, line.slice(colon + 1).trim());
  }
  if ((lengthAt === null && values.has("content-length")) || !plainHost.test(values.get("host") ?? "")) return null;
  if (asksForWebSocket({ method, headers: { get: (name) => values.get(name) ?? null } })) return null;
  return {
    before: bytesOf(text.slice(0, lengthAt ?? text.length)),
    after: lengthAt === null ? null : bytesOf(text.slice(lengthAt + 1)),
    method,
    url: `http://localhost${target}`,
    values,
    isLast: closing.test(values.get("connection") ?? ""),
  };
}

/** A valid head is ASCII. A `Buffer` would keep Node's whole pool of 64 KiB alive for each idle connection. */
const bytesOf = (text: string): Uint8Array => encoder.encode(text);

/** Avoids a view of the bytes, since on Bun an array's first view costs 0.6 µs and more work for the garbage collector. */
export function hasAt(bytes: Uint8Array, from: number, part: Uint8Array): boolean {
  const { length } = part;
  if (from + length > bytes.length) return false;
  for (let at = 0; at < length; at++) if (bytes[from + at] !== part[at]) return false;
  return true;
}

/** Returns the value of a decimal digit, or a negative number. */
function digitAt(bytes: Uint8Array, at: number): number {
  const value = (bytes[at] ?? 0) - zero;
  return value <= 9 ? value : -1;
}
