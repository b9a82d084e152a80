import { expect, test } from "vitest";
import { post, startNode } from "../../support/node-fixture.ts";
import { ask } from "../../support/raw-http.ts";
import { runtimesFor } from "../../support/tier.ts";
import { BusyClients } from "../runtimes/busy-clients.ts";

test.each(runtimesFor("node"))(
  "a stopping node on %s fails /readyz, and drains busy clients without dropping a request",
  async (runtime) => {
    const server = await startNode(runtime);
    await post(server.url, "/db/execute", ["CREATE TABLE t (a)"]);
    const body = '["INSERT INTO t VALUES (1)"]';
    const head = "Host: x\r\nContent-Type: application/json\r\n";
    const write = `POST /db/execute HTTP/1.1\r\n${head}Content-Length: ${body.length}\r\n\r\n${body}`;
    // One client needs no disk, so that a slow sync doesn't silence all of them.
    const probe = "GET /readyz?noleader HTTP/1.1\r\nHost: x\r\n\r\n";
    const clients = new BusyClients(server.port, 9, (client) => (client === 0 ? probe : write));
    await expect.poll(() => clients.answersMin).toBeGreaterThan(10);
    const hasStalled = clients.watchStalls();
    const ended = server.end("SIGTERM");
    let readiness = await ask(server.port, "/readyz");
    while (readiness.status === 200) readiness = await ask(server.port, "/readyz");
    const liveness = await ask(server.port, "/readyz?noleader");
    // A node stops listening as soon as its clients are silent.
    if (liveness.status !== 0 || !hasStalled())
      expect([readiness.status, readiness.body.toString(), liveness.status]).toEqual([503, "[+]node is stopping", 200]);
    await clients.ended;
    expect(clients.lost).toEqual([]);
    expect(await ended, server.output).toBe(0);
  },
);
