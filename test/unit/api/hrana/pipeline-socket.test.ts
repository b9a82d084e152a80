import { setImmediate as settle } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { HttpConfig } from "../../../../src/core/api/http/mod.ts";
import type { Caller, Reply } from "../../../../src/core/service/mod.ts";
import { bytesOf, FakeNode } from "../routes/fake-node.ts";

const empty: Reply = { type: "json", body: bytesOf("{}"), failure: null, statements: 1 };

/** Connects a client without credentials to a node whose requests run until the test replies to them. */
function connected(config: Partial<HttpConfig> = {}) {
  const calls: { caller: Caller; answer(reply: Reply): void }[] = [];
  const node = new FakeNode({ submit: (_, caller) => new Promise((answer) => calls.push({ caller, answer })) }, config);
  const heard: string[] = [];
  const peer = {
    url: "http://localhost/v3/pipeline",
    remoteAddress: "127.0.0.1",
    subprotocol: "quolite-pipeline1",
    unsentBytes: 0,
    send(message: string | Uint8Array) {
      const bytes = Buffer.from(message);
      heard.push(`${bytes.readUint32BE(0)} ${bytes.readUint16BE(4)} ${bytes.subarray(6)}`.trim());
    },
    close: (code: number) => heard.push(`closed ${code}`),
  };
  const listener = node.app.webSockets.connected(Object.assign(peer, { terminate: () => undefined }));
  onTestFinished(() => listener.closed());
  listener.received("");
  heard.length = 0;
  const say = (...messages: readonly string[]): Promise<void> => {
    for (const message of messages) listener.received(message);
    return settle();
  };
  return { calls, heard, peer, listener, say };
}

const requests = (count: number): string[] => Array.from({ length: count }, (_, id) => `${id + 1} \n{}`);

test("a client of the SQL pipeline WebSocket cancels one request with a message, and all requests by disconnecting", async () => {
  const { calls, listener, say } = connected();
  await say("1 \n{}\n2 \n{}\n", "9 \n\n1 \n\n");
  expect(calls.map(({ caller }) => caller.isClosed())).toEqual([true, false]);
  listener.closed();
  expect(calls[1]?.caller.isClosed()).toBe(true);
});

test("a stopping node finishes running pipeline WebSocket requests, and rejects new ones with 421", async () => {
  const { calls, heard, listener, say } = connected();
  await say("70000 \n{}");
  listener.leave();
  await say("2 \n{}");
  calls[0]?.answer(empty);
  await settle();
  expect(heard).toEqual(["2 421", "70000 200 {}", "closed 4421"]);
});

test("a pipeline WebSocket closes with 'unauthorized' when a request outlives its token", async () => {
  const { revocations } = new FakeNode().config;
  const watch = vi.spyOn(revocations, "watch");
  const { peer, say } = connected({ revocations });
  const close = vi.spyOn(peer, "close");
  await say("1 \n{}");
  const revoked = watch.mock.lastCall?.[1];
  revoked?.();
  expect(close).not.toHaveBeenCalled();
  revoked?.();
  expect(close).toHaveBeenCalledWith(1008, "unauthorized");
});

test("the SQL pipeline WebSocket returns 401 for the next request once the user has lost permission", async () => {
  let isAllowed = true;
  const { calls, heard, say } = connected({ authorizer: () => (isAllowed ? "allow" : "deny") });
  await say("1 \n{}");
  isAllowed = false;
  await say("2 \n{}");
  expect([calls.length, heard]).toEqual([1, [expect.stringMatching(/^2 401/)]]);
});

test("the pipeline WebSocket returns 421 for requests beyond the response memory budget, and recovers afterwards", async () => {
  const { calls, heard, say } = connected({ bodiesBytesMax: 2 * 1024 * 1024 });
  for (let round = 0; round < 2; round++) {
    heard.length = 0;
    await say(...requests(64));
    expect([calls.length, heard.filter((line) => line.endsWith("421")).length]).toEqual([21, 43]);
    for (const { answer } of calls.splice(0)) answer(empty);
    await settle();
  }
});

test("the pipeline WebSocket pauses a response and rejects new requests while the client isn't reading", async () => {
  const { calls, heard, peer, say } = connected();
  await say("1 \n{}");
  peer.unsentBytes = 2 * 1024 * 1024;
  calls[0]?.answer({
    type: "stream",
    failure: null,
    body: new ReadableStream({ pull: (parts) => parts.enqueue(bytesOf("part")) }),
  });
  await say("2 \n{}");
  expect(heard.toSorted()).toEqual(["1 206 part", "2 421"]);
});

test.for([
  ["a request without a header line", ["{}"], 1007],
  ["a parameter other than db", ["1 ?db=a&level=none\n{}"], 1007],
  ["text after a request", ["1 \n{}\nrest"], 1007],
  ["a request ID that is in use", ["1 \n{}", "1 \n{}"], 1008],
  ["an oversized message", [`1 \n${" ".repeat(40_000)}`], 1008],
  ["too many concurrent requests", requests(129), 1008],
] as const)("the pipeline WebSocket is closed when the client sends %s", async ([, messages, code]) => {
  const { heard, say } = connected();
  await say(...messages);
  expect(heard).toContain(`closed ${code}`);
});
