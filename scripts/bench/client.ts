/**
 * The load client for machines without `wrk`: keep-alive sockets with one request in progress on each. `node
 * scripts/bench/client.ts URL LOAD-AS-JSON` prints one line `LOAD {…}`.
 */
import { connect } from "node:net";
import { type Load, randomMark, requestTemplates, responseLength } from "./load.ts";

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
