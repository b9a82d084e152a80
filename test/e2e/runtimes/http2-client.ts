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
