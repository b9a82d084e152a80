import type { Hasher } from "../../../src/core/base/mod.ts";
import {
  abilities,
  type BodyForm,
  decodeCallFrame,
  encodeCallFrame,
  encodeGuestHello,
  FrameReader,
  FrameWriter,
  frameBytesMax,
  type HeadValue,
  unpackHead,
} from "../../../src/core/peers/wire/mod.ts";
import type { DialHub, PeerSocket } from "../../../src/core/ports/mod.ts";
import type { FalseCall } from "../../support/false-calls.ts";

/** A connection with a valid token, over which anything can be sent. */
export class Liar {
  readonly socket: PeerSocket;
  /** Resolves when the hub has replied to the hello, or has closed the connection. */
  readonly greeted: Promise<unknown>;
  isClosed = false;
  lastId = 0;
  baton = "";
  /** The body of the latest frame from the hub. */
  body: Uint8Array = new Uint8Array(0);
  /** Gets both parts of every frame from the hub. */
  hears: (bytes: Uint8Array) => void = () => undefined;
  readonly #writer: FrameWriter;
  /** By call ID. The hello counts as call 0. */
  readonly #waiting = new Map<number, (value: unknown) => void>();

  constructor(dial: DialHub, hasher: Hasher, host: string, secret: string) {
    this.#writer = new FrameWriter(hasher);
    this.greeted = this.answer();
    const reader = new FrameReader(hasher, frameBytesMax);
    this.socket = dial(
      { url: `wss://${host}:4001`, authorities: null, timeoutMs: 5_000 },
      {
        opened: () => this.send(encodeGuestHello({ secret, version: "1", abilities })),
        received: (bytes) => {
          reader.feed(bytes);
          for (let frame = reader.next(); frame !== null; frame = reader.next()) this.#read(frame.head, frame.tail);
        },
        drained: () => undefined,
        closed: () => {
          this.isClosed = true;
          for (const resolve of this.#waiting.values()) resolve(null);
        },
      },
    );
  }

  send(head: HeadValue, tail?: Uint8Array, times = 1): void {
    for (let left = times; left > 0; left--) this.#writer.write(head, tail);
    for (const part of this.#writer.take()) this.socket.send(part);
  }

  call({ name, args, body }: FalseCall, timeoutMs = 30_000, form: BodyForm = body ? "whole" : null): this {
    const id = ++this.lastId;
    this.send(encodeCallFrame({ type: "call", id, name, timeoutMs, authorization: null, body: form, args }), body);
    return this;
  }

  /** Resolves to the last call's value, or to null if it fails. */
  async answer(): Promise<unknown> {
    return this.isClosed ? null : new Promise((resolve) => this.#waiting.set(this.lastId, resolve));
  }

  #read(head: Uint8Array, tail: Uint8Array): void {
    this.hears(head);
    this.hears(tail);
    this.body = tail.slice();
    const unpacked = unpackHead(head);
    const decoded = decodeCallFrame(unpacked.ok && unpacked.value);
    const frame = decoded.ok && "id" in decoded.value ? decoded.value : null;
    this.baton = /"baton":"([12]\.[\w.]+)"/.exec(`${Buffer.from(tail.subarray(-400))}`)?.[1] ?? this.baton;
    this.#waiting.get(frame?.id ?? 0)?.(frame?.type === "answer" ? frame.value : null);
  }
}
