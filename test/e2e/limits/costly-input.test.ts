import { once } from "node:events";
import { type ClientHttp2Session, connect as connectH2 } from "node:http2";
import { join } from "node:path";
import { connect } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { eventually, idleCluster, sharedCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { exchange, RawConnection, requestText } from "../../support/raw-http.ts";
import { runtimesFor } from "../../support/tier.ts";
import { noneInCi } from "../../support/variants.ts";
import { askH2, bytewisePost } from "../runtimes/http2-client.ts";

const chunk = (text: string): string => `${text.length.toString(16)}\r\n${text}\r\n`;
const chunked = (chunks: string): string =>
  requestText("/db/query", "POST", "Transfer-Encoding: chunked\r\n", `${chunk('["SELECT 1"]')}${chunks}0\r\n\r\n`);
const post = (target: string, body: string): string =>
  requestText(target, "POST", `Content-Length: ${body.length}\r\n`, body);

/** Each of these would hold the main thread for seconds if it were parsed in one go, or in quadratic time. */
const requests: readonly (readonly [what: string, text: () => string, status: number])[] = [
  ["a chunk of empty lines", () => chunked(chunk("\r\n".repeat(3_000_000))), 200],
  ["a path that repeats /dev", () => requestText("/dev".repeat(15_000)), 404],
  ...noneInCi([
    ["one-byte chunks", () => chunked(chunk(" ").repeat(1_000_000)), 200],
    ["pipelined requests", () => "GET /x HTTP/1.1\r\nHost: x\r\n\r\n".repeat(30_000) + requestText("/x"), 404],
    ["unknown fields in protobuf", () => post("/v3-protobuf/pipeline", "\x78\0".repeat(50_000_000)), 200],
  ] as const),
];

describe.each(runtimesFor("bun"))("a leader on %s keeps its term", (runtime) => {
  const shared = sharedCluster([runtime, runtime, runtime]);

  async function expectSameTerm(send: (port: number) => Promise<void>): Promise<void> {
    const leader = await shared.cluster.leader();
    const before = await leader.view();
    await send(Number(new URL(leader.url).port));
    for (const node of shared.cluster.up) expect((await node.view())?.term).toBe(before?.term);
  }

  test.each(requests)("while it parses %s", (_, text, status) =>
    expectSameTerm(async (port) => expect((await exchange(port, text())).at(-1)?.status).toBe(status)),
  );

  test("while it parses a WebSocket message with millions of members", () =>
    expectSameTerm(async (port) => {
      const message = `{${'"\\n":0,'.repeat(2_000_000)}"type":"hello"}`;
      // A text frame with a 64-bit length, and a mask of zeros.
      const head = Buffer.alloc(14);
      head.writeUInt16BE(0x81ff);
      head.writeUInt32BE(message.length, 6);
      const connection = new RawConnection(port).send(
        `GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${btoa("k".repeat(16))}\r\n\r\n`,
      );
      await connection.until((text) => text.includes("\r\n\r\n"));
      const isGreeted = await connection
        .send(head)
        .send(message)
        .until((text) => text.includes("hello_ok"));
      connection.leave("reset");
      expect(isGreeted).toBe(true);
    }));
});

/** Starts a node with HTTPS, and returns a session with it once it is ready. */
async function startWithHttps(node: MemberProcess, flags: readonly string[]): Promise<ClientHttp2Session> {
  const pem = (name: string): string => join(import.meta.dirname, `../../fixtures/tls/${name}.pem`);
  const server = await node.launch(["-http-cert", pem("node"), "-http-key", pem("node-key"), ...flags]);
  await eventually(() => expect(server.output).toContain("HTTP API available"));
  const session = connectH2(`https://${node.httpAddress}`, { rejectUnauthorized: false }).on("error", () => undefined);
  onTestFinished(() => session.destroy());
  await eventually(async () => expect((await askH2(session, "/readyz")).status).toBe(200));
  return session;
}

const termOf = async (session: ClientHttp2Session): Promise<number> =>
  JSON.parse((await askH2(session, "/status")).body.toString()).store.raft.term;

test.each(runtimesFor("bun"))(
  "a leader on %s keeps its term while it parses one-byte HTTP/2 frames",
  async (runtime) => {
    const cluster = await idleCluster([runtime, runtime, runtime]);
    const leader = cluster.node(1);
    const session = await startWithHttps(leader, []);
    const followers = await Promise.all(
      [2, 3].map((nth) => startWithHttps(cluster.node(nth), ["-join", leader.raftAddress])),
    );
    const term = await termOf(session);

    const to = { host: "127.0.0.1", port: leader.ports.http, rejectUnauthorized: false, ALPNProtocols: ["h2"] };
    const sockets = Array.from({ length: 24 }, () => connect(to));
    onTestFinished(() => sockets.forEach((socket) => void socket.destroy()));
    await Promise.all(sockets.map((socket) => once(socket, "secureConnect")));
    const request = bytewisePost("/db/query?level=none", '["SELECT 6 * 7"]'.padStart(65_000));
    for (const socket of sockets) socket.write(request);
    for (const socket of sockets) {
      let received = "";
      for await (const bytes of socket) {
        received += bytes.toString("latin1");
        if (received.includes("[[42]]")) break;
      }
      expect(received).toContain("[[42]]");
    }
    expect(await Promise.all([session, ...followers].map(termOf))).toEqual([term, term, term]);
  },
);
