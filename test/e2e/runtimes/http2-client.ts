import type { ClientHttp2Session } from "node:http2";
import type { RawResponse } from "../../support/raw-http.ts";

/** Like `ask` of `raw-http.ts`, over HTTP/2. `isWhole` tells whether the body has arrived completely. */
export function askH2(
  session: ClientHttp2Session,
  target: string,
  method = "GET",
  headerLines = "",
  body: string | Uint8Array = "",
): Promise<RawResponse & { readonly isWhole: boolean }> {
  const sent: Record<string, string | string[]> = {};
  for (const [, name = "", value = ""] of headerLines.matchAll(/(.+?): (.*)\r\n/g)) {
    const field = name === "Host" ? ":authority" : name.toLowerCase();
    sent[field] = sent[field] === undefined ? value : [sent[field], value].flat();
  }
  return new Promise((resolve) => {
    const stream = session.request({ ":path": target, ":method": method, ...sent }, { endStream: body.length === 0 });
    const chunks: Buffer[] = [];
    const head = { status: 0, headers: {} };
    stream.on("response", ({ ":status": status = 0, ...headers }) => Object.assign(head, { status, headers }));
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    stream.on("error", () => undefined);
    stream.on("close", () => resolve({ ...head, body: Buffer.concat(chunks), isWhole: stream.rstCode === 0 }));
    if (body.length > 0) stream.end(typeof body === "string" ? Buffer.from(body, "latin1") : body);
  });
}

/** Returns a frame of the stream 1, or of the connection if it has settings. */
function frame(type: "data" | "headers" | "settings", flags: number, payload: string): string {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt8({ data: 0, headers: 1, settings: 4 }[type], 3);
  head.writeUInt8(flags, 4);
  head.writeUInt32BE(type === "settings" ? 0 : 1, 5);
  return head.toString("latin1") + payload;
}

const endStream = 1;
const endHeaders = 4;
/** An HPACK string of up to 126 bytes. */
const literal = (text: string): string => String.fromCharCode(text.length) + text;

/** Returns all that a client sends for one POST whose body has a frame for each byte. The body must fit the first window, 65,535 bytes. */
export function bytewisePost(target: string, body: string): Buffer {
  const fields = Object.entries({ ":method": "POST", ":scheme": "https", ":path": target, ":authority": "localhost" });
  const parts = [
    "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    frame("settings", 0, ""),
    frame("headers", endHeaders, fields.map(([name, value]) => `\0${literal(name)}${literal(value)}`).join("")),
    ...Array.from(body, (byte, at) => frame("data", at === body.length - 1 ? endStream : 0, byte)),
  ];
  return Buffer.from(parts.join(""), "latin1");
}
