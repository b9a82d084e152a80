import { expect, test } from "vitest";
import type { ClientMessage } from "../../../../src/core/api/hrana/client-message.ts";
import { MessageDecoder } from "../../../../src/core/api/hrana/message-decoder.ts";
import { messageOf } from "../../../support/protobuf-library.ts";

const formats = [
  ["JSON", (jwt: string) => Buffer.from(JSON.stringify({ jwt, type: "hello" }))],
  ["protobuf", (jwt: string) => messageOf("ClientMsg").encode({ hello: { jwt } })],
] as const;
const long = "a".repeat(200_000);

/** Returns a decoder, and the list of its pauses and events. A message is listed by its token, unless that is too long. */
function open(format: string): { readonly decoder: MessageDecoder; readonly events: string[] } {
  const events: string[] = [];
  const decoder = new MessageDecoder(format === "protobuf", async () => void events.push("pause"), {
    decoded: (message: ClientMessage | null) => events.push(typeof message?.jwt === "string" ? message.jwt : "long"),
    failed: (error) => events.push(String(error)),
    busy: (isBusy) => events.push(isBusy ? "busy" : "free"),
  });
  return { decoder, events };
}

test.each(formats)("a short WebSocket message in %s is decoded at once", (format, encode) => {
  const { decoder, events } = open(format);
  expect(decoder.decode(encode("short"))).toBeUndefined();
  expect(events).toEqual(["short"]);
});

test.each(formats)("WebSocket messages in %s keep their order, and each long one yields", async (format, encode) => {
  const { decoder, events } = open(format);
  await Promise.all([long, "short", long].map((jwt) => decoder.decode(encode(jwt))));
  expect(events.filter((event) => event !== "busy")).toEqual(["pause", "long", "short", "pause", "long", "free"]);
  expect(events.indexOf("busy")).toBeLessThan(events.indexOf("long"));
});

test.each(formats)(
  "the pending WebSocket messages in %s of a disconnected client are dropped",
  async (format, encode) => {
    const { decoder, events } = open(format);
    const pending = [long, "short", long].map((jwt) => decoder.decode(encode(jwt)));
    decoder.end();
    await Promise.all(pending);
    expect(events.toSorted()).toEqual(["busy", "free", "pause"]);
  },
);
