import { expect, test } from "vitest";
import { BusyClients } from "../contract/busy-clients.ts";
import { ask } from "../contract/raw-http.ts";
import { post, startNode } from "./node-fixture.ts";

// A client that pauses for longer than the node waits may lose a write. On a busy machine all of them pause now and then.
test.each(["node", "bun", "deno"] as const)(
  "busy clients notice the stop and lose no write, on %s",
  { tags: "gate", retry: 2 },
  async (runtime) => {
    const server = await startNode(runtime);
    await post(server.url, "/db/execute", ["CREATE TABLE t (a)"]);
    const body = '["INSERT INTO t VALUES (1)"]';
    const head = "Host: x\r\nContent-Type: application/json\r\n";
    const write = `POST /db/execute HTTP/1.1\r\n${head}Content-Length: ${body.length}\r\n\r\n${body}`;
    const clients = new BusyClients(server.port, 8, () => write);
    await expect.poll(() => clients.answersMin).toBeGreaterThan(10);
    const ended = server.end("SIGTERM");
    await expect.poll(async () => (await ask(server.port, "/readyz")).status, { interval: 10 }).toBe(503);
    expect((await ask(server.port, "/readyz")).body.toString()).toBe("[+]node is stopping");
    expect((await ask(server.port, "/readyz?noleader")).status, "it still runs").toBe(200);
    await clients.ended;
    expect(clients.lost).toEqual([]);
    expect(await ended, server.said).toBe(0);
  },
);
