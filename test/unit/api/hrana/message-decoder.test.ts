import { expect, test } from "vitest";
import { MessageDecoder } from "../../../../src/core/api/hrana/message-decoder.ts";
import { BodyMemoryLimit } from "../../../../src/core/api/http/body.ts";
import { ports } from "../../../../src/runtime/node/ports.ts";
import { messageOf } from "../../../support/protobuf-library.ts";

const long = new Uint8Array(messageOf("ClientMsg").encode({ hello: { jwt: "a".repeat(100_000) } }));

function open(decoded: () => void): MessageDecoder {
  const bodyMemory = new BodyMemoryLimit(1e6, ports.timers, 0);
  const api = { config: { timers: ports.timers }, bodyMemory } as ConstructorParameters<typeof MessageDecoder>[0];
  const failed = (error: unknown): never => {
    throw error;
  };
  return new MessageDecoder(api, decoded, failed);
}

test("the protobuf decoder yields to the event loop between two long WebSocket messages", async () => {
  let turns = 0;
  const turnsBefore: number[] = [];
  const others = setInterval(() => turns++, 0);
  const decoder = open(() => turnsBefore.push(turns));
  for (let sent = 0; sent < 3; sent++) expect(decoder.decode(long)).toBe(true);
  await expect.poll(() => turnsBefore.length).toBe(3);
  clearInterval(others);
  expect(turnsBefore[2]).toBeGreaterThan(turnsBefore[0] ?? 0);
});

test("the protobuf decoder drops the pending messages of a disconnected client, and releases their memory", async () => {
  let decoded = 0;
  const decoder = open(() => decoded++);
  for (let sent = 0; sent < 3; sent++) decoder.decode(long);
  decoder.end();
  // The dropped messages have released their memory.
  await expect.poll(() => decoder.decode(new Uint8Array(999_999))).toBe(true);
  expect(decoded).toBe(0);
});
