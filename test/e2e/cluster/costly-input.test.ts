import { describe, expect, test } from "vitest";
import { sharedCluster } from "../../support/cluster-fixture.ts";
import { exchange, RawConnection, requestText } from "../../support/raw-http.ts";
import { runtimesFor } from "../../support/tier.ts";
import { noneInCi } from "../../support/variants.ts";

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
