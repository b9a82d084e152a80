import { asksForWebSocket, type HttpResponse } from "../../core/ports/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";
import type { HttpCalls } from "./node-http.ts";

// HTTP/1.1 messages in their plain form. `node:http` reads all other forms, and refuses invalid ones.

/** A request's head that has only one reading, and whose body has a known length. */
export interface PlainHead {
  /** The whole head, with the empty line at its end. Each character is one byte. */
  readonly text: string;
  readonly method: string;
  /** Absolute, with the target as it was sent. */
  readonly url: string;
  readonly headers: { get(name: string): string | null };
  readonly bodyBytes: number;
  /** Whether the client wants the connection closed after the answer. */
  readonly isLast: boolean;
}

const headEnd = "\r\n\r\n";
const plainHead = /^(GET|POST|PUT|DELETE|PATCH|OPTIONS) (\/[!-[\]-~]*) HTTP\/1\.1((?:\r\n[\w-]+:[\t -~]*)+)\r\n\r\n$/;
const plainHost = /^(?:[\w.-]+|\[::1\])(?::(?:\d{1,4}|[1-5]\d{4}))?$/;
const plainLength = /^\d{1,15}$/;
const closing = /(?:^|,)\s*close\s*(?:,|$)/i;
/** Headers that change where a message ends, or what comes before its answer. */
const framing = ["transfer-encoding", "expect", "proxy-connection"];

/** Reads the head with which `received` begins. Returns "other" if it is not plain, which includes all invalid ones. */
export function readPlainHead(received: string): PlainHead | "incomplete" | "other" {
  const end = received.indexOf(headEnd);
  if (end < 0) return "incomplete";
  const [text, method, target, lines] = plainHead.exec(received.slice(0, end + headEnd.length)) ?? [];
  if (text === undefined || method === undefined || lines === undefined) return "other";
  const values = new Map<string, string>();
  for (const line of lines.slice(2).split("\r\n")) {
    const colon = line.indexOf(":");
    const name = line.slice(0, colon).toLowerCase();
    if (values.has(name) || framing.includes(name)) return "other";
    values.set(name, line.slice(colon + 1).trim());
  }
  const headers = { get: (name: string): string | null => values.get(name) ?? null };
  const length = values.get("content-length") ?? "0";
  if (!plainLength.test(length) || !plainHost.test(values.get("host") ?? "")) return "other";
  if (asksForWebSocket({ method, headers })) return "other";
  const isLast = closing.test(values.get("connection") ?? "");
  return { text, method, url: `http://localhost${target}`, headers, bodyBytes: Number(length), isLast };
}

/** Longer bodies are not copied behind their head. */
const joinedBytesMax = 64 * 1024;
const validLine = /^[\w-]+: [\t -~\x80-\xff]*$/;
/** Headers that only the server sets. */
const serverHeader = /^(?:connection|content-length|date|keep-alive|trailer|transfer-encoding)$/i;
const noBytes = new Uint8Array(0);

/** The used part of a stream's reader. */
export interface BodyReader {
  read(): Promise<{ readonly done: false; readonly value: Uint8Array } | { readonly done: true }>;
  cancel(): Promise<void>;
}

/** An answer's head up to the body's length, and what it depends on besides the headers. */
interface HeadStart {
  readonly text: string;
  /** `text` and `Content-Length: `, as bytes. */
  readonly bytes: Uint8Array;
  readonly status: number;
  readonly isLast: boolean;
  readonly second: number;
}

/** The last one for each object that answers share. */
const starts = new WeakMap<HttpResponse["headers"], HeadStart>();

/**
 * Returns the pieces of an answer, or null if a header is not valid. A stream has to follow in chunks. `isLast`: the connection is
 * closed afterwards.
 */
export function writeAnswer(
  calls: HttpCalls,
  answer: HttpResponse,
  isLast: boolean,
): readonly Uint8Array<ArrayBuffer>[] | null {
  const { body } = answer;
  const start = headStartOf(calls, answer, isLast);
  if (start === null) return null;
  if (body instanceof ReadableStream)
    return [calls.Buffer.from(`${start.text}Transfer-Encoding: chunked${headEnd}`, "latin1")];
  const bytes = typeof body === "string" ? calls.Buffer.from(body) : (body ?? noBytes);
  const rest = `${bytes.length}${headEnd}`;
  const restAt = start.bytes.length;
  const isJoined = bytes.length <= joinedBytesMax;
  const whole = calls.Buffer.allocUnsafe(restAt + rest.length + (isJoined ? bytes.length : 0));
  whole.set(start.bytes);
  for (let at = 0; at < rest.length; at++) whole[restAt + at] = rest.charCodeAt(at);
  if (!isJoined) return [whole, bytes];
  whole.set(bytes, restAt + rest.length);
  return [whole];
}

/** Sends a body in chunks, no faster than the socket takes them. Rejects if either fails. Through `node:http` a long read takes a tenth more. */
export async function sendChunks(calls: HttpCalls, socket: ClientSocket, reader: BodyReader): Promise<void> {
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    const chunk = next.value as Uint8Array<ArrayBuffer>;
    // An empty chunk would be the end.
    if (chunk.length === 0) continue;
    socket.write(calls.Buffer.from(`${chunk.length.toString(16)}\r\n`));
    await new Promise<void>((resolve, reject) => socket.write(chunk, (error) => (error ? reject(error) : resolve())));
    socket.write(calls.Buffer.from("\r\n"));
  }
  socket.write(calls.Buffer.from(`0${headEnd}`));
}

function headStartOf(calls: HttpCalls, { status, headers }: HttpResponse, isLast: boolean): HeadStart | null {
  const second = Math.floor(calls.clock.nowMs() / 1000);
  const known = starts.get(headers);
  if (known?.second === second && known.status === status && known.isLast === isLast) return known;
  const own = Object.entries(headers).flatMap(([name, value]) => (serverHeader.test(name) ? [] : `${name}: ${value}`));
  if (!own.every((line) => validLine.test(line))) return null;
  const text = [
    `HTTP/1.1 ${status} ${calls.http.STATUS_CODES[status]}`,
    ...own,
    `Date: ${new Date(second * 1000).toUTCString()}`,
    `Connection: ${isLast ? "close" : "keep-alive"}\r\n`,
  ].join("\r\n");
  const start = { text, bytes: calls.Buffer.from(`${text}Content-Length: `, "latin1"), status, isLast, second };
  starts.set(headers, start);
  return start;
}
