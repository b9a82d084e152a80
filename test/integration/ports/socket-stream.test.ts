import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { markSentOnce } from "../../../src/core/base/mod.ts";
import { streamOver } from "../../../src/runtime/http/socket-stream.ts";

test("a marked chunk is freed only after the socket has sent it, and any other chunk is kept", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [socket] = (await once(server, "connection")) as [Socket];
  // This is more than the kernel takes before the client reads.
  const sizeBytes = 16 * 1024 * 1024;
  const marked = new Uint8Array(sizeBytes).fill(1);
  const shared = new Uint8Array(sizeBytes).fill(2);
  markSentOnce(marked);
  const stream = streamOver(socket);
  stream.write(marked);
  stream.end(shared);
  expect(marked.length).toBe(sizeBytes);
  const received = await buffer(client);
  expect(received.equals(Buffer.alloc(2 * sizeBytes, 1).fill(2, sizeBytes))).toBe(true);
  expect([marked.length, shared.length]).toEqual([0, sizeBytes]);
});
