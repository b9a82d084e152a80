import type { Server } from "node:http";
import { expect, test } from "vitest";
import { ParserFeed } from "../../../src/runtime/http/parser-feed.ts";
import type { TcpSocket } from "../../../src/runtime/shared/mod.ts";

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
