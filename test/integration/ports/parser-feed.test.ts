import type { Server } from "node:http";
import { getRequestListener } from "@hono/node-server";
import { expect, onTestFinished, test } from "vitest";
import type { HttpApp, HttpServerOptions } from "../../../src/core/ports/mod.ts";
import { createServeHttp } from "../../../src/runtime/http/mod.ts";
import { ParserFeed } from "../../../src/runtime/http/parser-feed.ts";
import type { TcpSocket } from "../../../src/runtime/shared/mod.ts";
import { exchange } from "../../support/raw-http.ts";

test("closing a WebSocket with a backlog fails all unsent messages with one shared error object", async () => {
  const ignore = (): void => undefined;
  const stalled = { write: ignore, destroy: ignore } as unknown as TcpSocket;
  const feed = new ParserFeed({ emit: ignore } as unknown as Server, stalled, ignore);
  feed.isUpgraded = true;
  const errors: unknown[] = [];
  feed.stream.cork();
  for (let count = 0; count < 50; count++) feed.stream.write("message", (error) => errors.push(error));
  feed.close();
  await new Promise(setImmediate);
  expect([errors.length, new Set(errors).size]).toEqual([50, 1]);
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
