import { Buffer } from "node:buffer";
import { STATUS_CODES } from "node:http";
import { asksForWebSocket, type HttpResponse } from "../../core/ports/mod.ts";
import { clock, type TcpSocket } from "../shared/mod.ts";

// The fast path's parser and writer, for HTTP/1.1 messages in their plainest form. `node:http` parses all other forms, and rejects
// invalid ones.

/** A request line and headers that are unambiguous, and that give the length of the body. */
export interface PlainHead {
  /** The raw bytes as Latin-1, including the empty line at the end. */
  readonly text: string;
  readonly method: string;
  /** An absolute URL with the target exactly as it was sent. */
  readonly url: string;
  readonly headers: { get(name: string): string | null };
  readonly bodyBytes: number;
  /** Whether the client wants the connection closed after the response. */
  readonly isLast: boolean;
}

const headEnd = "\r\n\r\n";
const plainHead = /^(GET|POST|PUT|DELETE|PATCH|OPTIONS) (\/[!-[\]-~]*) HTTP\/1\.1((?:\r\n[\w-]+:[\t -~]*)+)\r\n\r\n$/;
const plainHost = /^(?:[\w.-]+|\[::1\])(?::(?:\d{1,4}|[1-5]\d{4}))?$/;
const plainLength = /^\d{1,15}$/;
const closing = /(?:^|,)\s*close\s*(?:,|$)/i;
/** Headers that change where a message ends, or what must precede its response. */
const framing = ["transfer-encoding", "expect", "proxy-connection"];

/** Parses the request line and headers at the start of `received`. Returns "other" unless they are plain and valid. */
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

/** Longer bodies are sent separately instead of being copied behind the headers. */
const joinedBytesMax = 64 * 1024;
const validLine = /^[\w-]+: [\t -~\x80-\xff]*$/;
/** Headers that only the server sets. */
const serverHeader = /^(?:connection|content-length|date|keep-alive|trailer|transfer-encoding)$/i;
const noBytes = new Uint8Array(0);

export type BodyReader = Pick<ReadableStreamDefaultReader<Uint8Array>, "read" | "cancel">;

/** A response's status line and headers up to the body's length, with the other values that they depend on. */
interface HeadStart {
  readonly text: string;
  /** `text` and `Content-Length: `, as bytes. */
  readonly bytes: Uint8Array;
  readonly status: number;
  readonly isLast: boolean;
  readonly second: number;
}

/** Caches the latest `HeadStart` for each headers object, since responses share those objects. */
const starts = new WeakMap<HttpResponse["headers"], HeadStart>();

/**
 * Returns the buffers of a response, or null if a header is invalid. A stream must follow through `sendChunks`. `isLast` means that
 * the connection closes afterwards.
 */
export function encodeResponse(response: HttpResponse, isLast: boolean): readonly Uint8Array<ArrayBuffer>[] | null {
  const { body } = response;
  const start = headStartOf(response, isLast);
  if (start === null) return null;
  if (body instanceof ReadableStream)
    return [Buffer.from(`${start.text}Transfer-Encoding: chunked${headEnd}`, "latin1")];
  const bytes = typeof body === "string" ? Buffer.from(body) : (body ?? noBytes);
  const rest = `${bytes.length}${headEnd}`;
  const restAt = start.bytes.length;
  const isJoined = bytes.length <= joinedBytesMax;
  const whole = Buffer.allocUnsafe(restAt + rest.length + (isJoined ? bytes.length : 0));
  whole.set(start.bytes);
  for (let at = 0; at < rest.length; at++) whole[restAt + at] = rest.charCodeAt(at);
  if (!isJoined) return [whole, bytes];
  whole.set(bytes, restAt + rest.length);
  return [whole];
}

/** Sends a chunked body with backpressure, and rejects if the stream or the socket fails. `node:http` would take 10 % longer. */
export async function sendChunks(socket: TcpSocket, reader: BodyReader): Promise<void> {
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    const chunk = next.value as Uint8Array<ArrayBuffer>;
    // An empty chunk would end the body.
    if (chunk.length === 0) continue;
    socket.write(Buffer.from(`${chunk.length.toString(16)}\r\n`));
    await new Promise<void>((resolve, reject) => socket.write(chunk, (error) => (error ? reject(error) : resolve())));
    socket.write(Buffer.from("\r\n"));
  }
  socket.write(Buffer.from(`0${headEnd}`));
}

function headStartOf({ status, headers }: HttpResponse, isLast: boolean): HeadStart | null {
  const second = Math.floor(clock.nowMs() / 1000);
  const known = starts.get(headers);
  if (known?.second === second && known.status === status && known.isLast === isLast) return known;
  const own = Object.entries(headers).flatMap(([name, value]) => (serverHeader.test(name) ? [] : `${name}: ${value}`));
  if (!own.every((line) => validLine.test(line))) return null;
  const text = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    ...own,
    `Date: ${new Date(second * 1000).toUTCString()}`,
    `Connection: ${isLast ? "close" : "keep-alive"}\r\n`,
  ].join("\r\n");
  const start = { text, bytes: Buffer.from(`${text}Content-Length: `, "latin1"), status, isLast, second };
  starts.set(headers, start);
  return start;
}
