import { createServer, type Server } from "node:http";
import { PassThrough } from "node:stream";
import { getRequestListener } from "@hono/node-server";
import { expect, onTestFinished, test } from "vitest";
import type { HttpApp, HttpServerOptions } from "../../../src/core/ports/mod.ts";
import { Http2Feed } from "../../../src/runtime/http/http2-feed.ts";
import { createServeHttp } from "../../../src/runtime/http/mod.ts";
import { ParserFeed } from "../../../src/runtime/http/parser-feed.ts";
import { sliceClock, TimeSlices } from "../../../src/runtime/http/time-slices.ts";
import { type TcpSocket, timers } from "../../../src/runtime/shared/mod.ts";
import { exchange } from "../../support/raw-http.ts";

const head = "POST / HTTP/1.1\r\nHost: x\r\n";
const chunkedHead = `${head}Transfer-Encoding: chunked\r\n\r\n`;

const ignore = (): void => undefined;
/** A socket whose writes never finish, and which never reports its end. */
const stalled = { write: ignore, destroy: ignore } as unknown as TcpSocket;

function webSocketFeed(slices = new TimeSlices(sliceClock, timers)): ParserFeed {
  const feed = new ParserFeed({ emit: ignore } as unknown as Server, stalled, slices, ignore);
  feed.isUpgraded = true;
  return feed;
}

test("closing a WebSocket with a backlog fails all unsent messages with one shared error object", async () => {
  const feed = webSocketFeed();
  const errors: unknown[] = [];
  feed.stream.cork();
  for (let count = 0; count < 50; count++) feed.stream.write("message", (error) => errors.push(error));
  feed.close();
  await new Promise(setImmediate);
  expect([errors.length, new Set(errors).size]).toEqual([50, 1]);
});

test("a terminated WebSocket's unparsed input is freed at once, and the piece that it got stays intact", async () => {
  const feed = webSocketFeed();
  const pieces: Buffer[] = [];
  feed.stream.on("data", (piece) => {
    pieces.push(piece);
    feed.stream.destroy();
  });
  await new Promise(setImmediate);
  const chunk = new Uint8Array(512 * 1024).fill(7);
  feed.add(chunk);
  expect([feed.keptBytes, chunk.length]).toEqual([0, 0]);
  expect(pieces).toEqual([Buffer.alloc(16 * 1024, 7)]);
});

test.each([
  ["HTTP/1.1", (socket: TcpSocket, slices: TimeSlices) => new ParserFeed(createServer(), socket, slices, ignore)],
  ["HTTP/2", (socket: TcpSocket, slices: TimeSlices) => new Http2Feed({}, socket, slices)],
])("%s input that can neither wait nor be parsed is dropped with its connection", async (_, feedOf) => {
  const socket = new PassThrough();
  let nowMs = 0;
  const later = (): number => (nowMs += 1_000);
  const feed = feedOf(socket as unknown as TcpSocket, new TimeSlices({ monotonicMs: later, cpuMs: later }, timers, 0));
  feed.stream.resume();
  await new Promise(setImmediate);
  const bytes = Buffer.from(`${head}a:${" ".repeat(100_000)}`);
  if (feed instanceof ParserFeed) feed.add(bytes);
  else socket.emit("data", bytes);
  expect([feed.keptBytes, socket.destroyed]).toEqual([0, true]);
});

/** Feeds bytes at once to a parser whose pieces each use up a slice. Resolves to the number of pieces in each turn. */
async function piecesByTurn(text: string, isUpgraded = false): Promise<readonly number[]> {
  let pieces = 0;
  const server = createServer((request) => feed.began(request.resume()));
  const slices = new TimeSlices({ ...sliceClock, monotonicMs: () => pieces * 1_000 }, timers);
  const feed: ParserFeed = isUpgraded ? webSocketFeed(slices) : new ParserFeed(server, stalled, slices, ignore);
  feed.stream.on("data", () => pieces++);
  feed.add(Buffer.from(text));
  const counts: number[] = [];
  for (let before = 0; feed.keptBytes > 0; before = pieces) {
    await new Promise(setImmediate);
    if (pieces > before) counts.push(pieces - before);
  }
  feed.close();
  return counts;
}

test.each([" ", "\r\n"])("a chunk that is full of %j reaches the parser as one piece", async (padding) => {
  const data = padding.repeat(100_000);
  expect(await piecesByTurn(`${chunkedHead}${data.length.toString(16)}\r\n${data}\r\n0\r\n\r\n`)).toEqual([1, 1]);
});

test.each([
  ["one-byte chunks", `${chunkedHead}${"1\r\n \r\n".repeat(10 * 256)}0\r\n\r\n`, 12, false],
  ["white space in a header", `${head}a:${" ".repeat(10 * 4096)}\r\n\r\n`, 10, false],
  ["a WebSocket's frames", "x".repeat(10 * 16 * 1024), 10, true],
])("%s reach the parser in short pieces, between which the event loop turns", async (_, text, count, isUpgraded) => {
  expect(await piecesByTurn(text, isUpgraded)).toEqual(Array(count).fill(1));
});

test("the parser gets no more bytes after a malformed request, where each empty line would be another costly error", async () => {
  let errorCount = 0;
  const serveHttp = createServeHttp({
    getRequestListener,
    onHttpServer: (server) => server.on("clientError", () => errorCount++),
  });
  const options = { host: "127.0.0.1", port: 0, https: null, connectionsMax: 10, headerBytesMax: 16_384 };
  const server = await serveHttp({} as HttpApp, options as HttpServerOptions);
  onTestFinished(() => server.close({ noticeMs: 0, graceMs: 0 }));
  const responses = await exchange(server.port, `\0 / HTTP/1.1\r\n${"\n".repeat(20_000)}`);
  expect([responses.map(({ status }) => status), errorCount]).toEqual([[400], 1]);
});
