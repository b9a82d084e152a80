/**
 * The load client for machines without `wrk`: keep-alive sockets with one request in progress on each. `node
 * scripts/bench/client.ts URL LOAD-AS-JSON` prints one line `LOAD {…}`.
 */
import { connect } from "node:net";
import { type Load, randomMark, requestTemplates } from "./load.ts";

const [url = "", json = "{}"] = process.argv.slice(2);
const { hostname, host, port } = new URL(url);
const load: Load = JSON.parse(json);
const templates = requestTemplates(host, load);

const latenciesMs: number[] = [];
let errors = 0;
let running = true;

function nextRequest(): string {
  const drawn = Math.random();
  const { head = "", body = "", randomMax = 1 } = templates.find(({ below }) => drawn < below) ?? {};
  const number = (): number =>
    load.isZipf === true ? (randomMax + 1) ** Math.random() : 1 + Math.random() * randomMax;
  const filled = (text: string): string => text.replaceAll(randomMark, () => String(Math.floor(number())));
  const content = filled(body);
  return `${filled(head)}${Buffer.byteLength(content)}\r\n\r\n${content}`;
}

/**
 * Returns the length of the response that begins `bytes`, or -1 if more must come. It walks a chunked body chunk by
 * chunk, because the body may contain bytes that look like its end.
 */
function responseLength(bytes: Buffer): number {
  const headEnd = bytes.indexOf("\r\n\r\n");
  if (headEnd < 0) return -1;
  const head = bytes.toString("latin1", 0, headEnd).toLowerCase();
  const length = head.match(/\r\ncontent-length: *(\d+)/)?.[1];
  let at = headEnd + 4;
  if (length !== undefined) return bytes.length >= at + Number(length) ? at + Number(length) : -1;
  if (!head.includes("\r\ntransfer-encoding: chunked")) return at;
  for (;;) {
    const lineEnd = bytes.indexOf("\r\n", at);
    if (lineEnd < 0) return -1;
    const size = Number.parseInt(bytes.toString("latin1", at, lineEnd), 16);
    at = lineEnd + 2 + size + 2;
    if (at > bytes.length) return -1;
    if (size === 0) return at;
  }
}

function runClient(): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect({ host: hostname, port: Number(port || 80), noDelay: true });
    let pending: Buffer = Buffer.alloc(0);
    let sentMs = 0;
    const send = (): void => {
      sentMs = performance.now();
      socket.write(nextRequest());
    };
    socket.on("connect", send);
    socket.on("data", (bytes: Buffer) => {
      pending = pending.length === 0 ? bytes : Buffer.concat([pending, bytes]);
      const length = responseLength(pending);
      if (length < 0) return;
      latenciesMs.push(performance.now() - sentMs);
      if (pending[9] !== 0x32) errors++;
      pending = pending.subarray(length);
      if (running) send();
      else socket.destroy();
    });
    socket.on("error", () => {
      errors++;
    });
    socket.on("close", () => resolve());
  });
}

const startedMs = performance.now();
const clients = Array.from({ length: load.clients }, runClient);
setTimeout(() => {
  running = false;
}, load.seconds * 1000);
await Promise.all(clients);
const seconds = (performance.now() - startedMs) / 1000;
const requests = latenciesMs.length;
const p99Ms = Float64Array.from(latenciesMs).sort()[Math.floor(0.99 * requests)] ?? 0;
console.log(`LOAD ${JSON.stringify({ requests, seconds, errors, p99Ms })}`);
