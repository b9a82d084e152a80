import { AssertionError, assert, IdMap, isBytes, isPromise, joinBytes, messageOf } from "../../base/mod.ts";
import { type ConnectionInfo, failureText, type Timers } from "../../ports/mod.ts";

type Fields = Readonly<Record<string, unknown>>;

/** Maximum number of properties of a value, since each takes one bit of the mask. */
const fieldsMax = 30;

/**
 * Delta encoding for one method's arguments, or for results. Both ends remember the last value, and most properties repeat. Sending only
 * the changed ones as a flat list saves the main thread a quarter of its time per write.
 */
class DeltaCodec {
  #keys: readonly string[] = [];
  #last: Record<string, unknown> = {};

  /** Appends a value to `sent`: its keys if new, a mask of the changed properties, and their values. Objects always count as changed. */
  pack(value: Fields, sent: unknown[]): void {
    const keys = Object.keys(value);
    assert(keys.length <= fieldsMax, "a value of a link has few properties");
    const isNew = keys.length !== this.#keys.length || keys.some((key, at) => key !== this.#keys[at]);
    if (isNew) sent.push(this.#begin(keys));
    const maskAt = sent.push(0) - 1;
    let mask = 0;
    for (const [at, key] of keys.entries()) {
      const field = value[key];
      if (field === this.#last[key]) continue;
      mask |= 1 << at;
      sent.push(field);
      this.#last[key] = isObject(field) ? unknown : field;
    }
    sent[maskAt] = mask;
  }

  /** Returns the value that `pack` has appended. `next` takes the next item of the list. */
  unpack(next: () => unknown): Fields {
    let mask = next();
    if (Array.isArray(mask)) {
      this.#begin(mask);
      mask = next();
    }
    const value = { ...this.#last };
    for (const [at, key] of this.#keys.entries()) {
      if (((Number(mask) >> at) & 1) === 0) continue;
      const field = next();
      value[key] = field;
      this.#last[key] = isObject(field) ? unknown : field;
    }
    return value;
  }

  #begin(keys: readonly string[]): readonly string[] {
    this.#keys = keys;
    this.#last = Object.fromEntries(keys.map((key) => [key, unknown]));
    return keys;
  }
}

/** A sentinel that equals no property. It stands in for objects, which may be mutated and would be kept in memory. */
const unknown = {};
const isObject = (field: unknown): boolean => typeof field === "object" && field !== null;

/** The `body` property of an argument or result. A link transfers or streams it, and clones all other properties. */
export type Body = Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array> | null;

/** The state of a client's connection in the other thread. */
export type Closing = Pick<ConnectionInfo, "isClosed">;

/** The methods of one side. Each takes one object, and returns one or nothing. */
export type Methods<Side> = { [Name in keyof Side]: (argument: never, client: Closing) => unknown };

/** An error in a form that can be sent between threads. */
export interface PackedError {
  readonly text: string;
  readonly message: string;
  readonly isAssertion: boolean;
}

export const packError = (error: unknown): PackedError => ({
  text: failureText(error),
  message: messageOf(error),
  isAssertion: error instanceof AssertionError,
});

export const unpackError = ({ text, message, isAssertion }: PackedError): Error =>
  Object.assign(isAssertion ? new AssertionError(message) : new Error(message), { stack: text });

/** An argument or a result. In transit, `body` is its length within the batch's bytes, or "stream". */
type Value = { body?: Body | number | "stream" } | undefined;

type Message =
  /** An `id` of 0 means that no result is wanted. */
  | { readonly type: "call"; readonly id: number; readonly method: string; readonly value: Value }
  | { readonly type: "result"; readonly id: number; readonly value: Value }
  | { readonly type: "error"; readonly id: number; readonly error: PackedError }
  /** Asks for the next chunk of a stream, as the result of `id`. */
  | { readonly type: "pull"; readonly id: number; readonly stream: number }
  | { readonly type: "cancel"; readonly stream: number }
  /** The client of call `id` has closed or half-closed its connection. */
  | { readonly type: "gone"; readonly id: number; readonly isHalf: boolean };

/** All messages of one event loop iteration, and their concatenated bodies. */
interface Batch {
  /** Each is a `Message`, or several items: the method or null for a result, the id, and a `DeltaCodec`. */
  readonly items: readonly unknown[];
  readonly bytes: Uint8Array<ArrayBuffer> | null;
}

/** An outgoing call, tracked until its result and any result stream have ended. */
interface OwnCall {
  resolve(value: unknown): void;
  reject(error: unknown): void;
  /** Null if the call has no client, or the client has disconnected. */
  client: Closing | null;
  /** Number of checks of the client so far. */
  checks: number;
  isHalfClosed: boolean;
}

class RemoteClient implements Closing {
  state: "open" | "half" | "closed" = "open";

  isClosed(evenHalf = false): boolean {
    return this.state === "closed" || (evenHalf && this.state === "half");
  }
}

/** Interval between checks for disconnected clients. */
const checkIntervalMs = 50;
const ignore = (): void => undefined;

function codecOf(known: Map<string | null, DeltaCodec>, method: string | null): DeltaCodec {
  const value = known.get(method) ?? new DeltaCodec();
  if (!known.has(method)) known.set(method, value);
  return value;
}

/**
 * One end of an RPC channel between two threads. The messages of one event loop iteration are sent as one ordered batch. Streams are pulled
 * one chunk at a time. The stream in the argument of call N has the number N, and the one in its result -N.
 */
export class Link<Own extends Methods<Own>, Other extends Methods<Other>> {
  readonly #timers: Timers;
  readonly #post: (batch: Batch, transfer: readonly ArrayBuffer[]) => void;
  readonly #methods: Own;
  #items: unknown[] = [];
  /** The last arguments in each direction, by method. The key null is for results. */
  readonly #sent = new Map<string | null, DeltaCodec>();
  readonly #received = new Map<string | null, DeltaCodec>();
  #bodies: Uint8Array[] = [];
  readonly #calls = new IdMap<number, OwnCall>();
  /** The clients of the other side's calls. */
  readonly #clients = new IdMap<number, RemoteClient>();
  /** Streams that the other side may read. */
  readonly #streams = new Map<number, ReadableStream<Uint8Array> | ReadableStreamDefaultReader<Uint8Array>>();
  #lastId = 0;
  #isChecking = false;
  #isClosed = false;

  constructor(timers: Timers, post: (message: unknown, transfer: readonly ArrayBuffer[]) => void, methods: Own) {
    this.#timers = timers;
    this.#post = post;
    this.#methods = methods;
  }

  /** Number of this side's calls that have not ended. */
  get callsInFlight(): number {
    return this.#calls.size;
  }

  /** Calls a method on the other side, which is told if `client` disconnects. Rejects if the method throws or the link closes. */
  call<Name extends keyof Other & string>(
    method: Name,
    argument: Parameters<Other[Name]>[0],
    client: Closing | null = null,
  ): Promise<Awaited<ReturnType<Other[Name]>>> {
    const id = ++this.#lastId;
    this.#send({ type: "call", id, method, value: this.#pack(argument, id) });
    if (client !== null && !this.#isChecking) this.#checkLater();
    return this.#result(id, client);
  }

  /** Calls a method on the other side without waiting for a result. If it throws, the error escapes from that side's `receive`. */
  notify<Name extends keyof Other & string>(method: Name, argument: Parameters<Other[Name]>[0]): void {
    this.#send({ type: "call", id: 0, method, value: argument });
  }

  /** Handles a batch that the other side has posted. */
  receive(batch: unknown): void {
    const { items, bytes } = batch as Batch;
    let position = 0;
    const next = (): unknown => items[position++];
    for (let at = 0; position < items.length;) {
      const message = this.#nextMessage(next);
      const value = "value" in message ? message.value : undefined;
      if (typeof value?.body === "number") {
        const end = at + value.body;
        // Each body has a buffer of its own, which its receiver may transfer.
        if (bytes === null || end === at) value.body = new Uint8Array(0);
        else value.body = value.body === bytes.length ? bytes : bytes.slice(at, end);
        at = end;
      }
      this.#handle(message);
    }
  }

  /** Ends all calls and streams, because the other thread has ended. */
  close(): void {
    this.#isClosed = true;
    for (const [, client] of this.#clients.entries()) client.state = "closed";
    for (const stream of [...this.#streams.keys()]) this.#cancel(stream);
    for (const [id, { reject }] of this.#calls.entries()) {
      this.#calls.delete(id);
      reject(new Error("the other thread has ended"));
    }
  }

  #nextMessage(next: () => unknown): Message {
    const first = next() as Message | string | null;
    if (first !== null && typeof first === "object") return first;
    const id = next() as number;
    const value = codecOf(this.#received, first).unpack(next);
    return first === null ? { type: "result", id, value } : { type: "call", id, method: first, value };
  }

  #handle(message: Message): void {
    switch (message.type) {
      case "call": {
        const { id, method, value } = message;
        if (value?.body === "stream") value.body = this.#remoteStream(id, ignore);
        const client = new RemoteClient();
        const run = (): unknown => this.#methods[method as keyof Own](value as never, client);
        if (id === 0) run();
        else this.#answer(id, client, run);
        break;
      }
      case "result": {
        const { id, value } = message;
        this.#calls.get(id)?.resolve(value);
        if (value?.body === "stream") value.body = this.#remoteStream(-id, () => this.#endCall(id));
        else this.#endCall(id);
        break;
      }
      case "error":
        this.#calls.get(message.id)?.reject(unpackError(message.error));
        this.#endCall(message.id);
        break;
      case "pull":
        this.#answer(message.id, new RemoteClient(), () => this.#read(message.stream));
        break;
      case "cancel":
        this.#cancel(message.stream);
        break;
      case "gone": {
        const client = this.#clients.get(message.id);
        if (client !== undefined) client.state = message.isHalf ? "half" : "closed";
        if (!message.isHalf) this.#cancel(-message.id);
        break;
      }
    }
  }

  #answer(id: number, client: RemoteClient, run: () => unknown): void {
    const done = (result: unknown): void => {
      const value = this.#pack(result, -id);
      if (value?.body !== "stream") this.#clients.delete(id);
      else if (client.isClosed()) this.#cancel(-id);
      this.#send({ type: "result", id, value });
    };
    const failed = (error: unknown): void => {
      this.#clients.delete(id);
      this.#send({ type: "error", id, error: packError(error) });
    };
    this.#clients.add(id, client);
    try {
      const result = run();
      if (isPromise(result)) result.then(done, failed);
      else done(result);
    } catch (error) {
      failed(error);
    }
  }

  #result<T>(id: number, client: Closing | null): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) reject(new Error("the other thread has ended"));
      else this.#calls.add(id, { resolve, reject, client, checks: 0, isHalfClosed: false });
    });
  }

  #endCall(id: number): void {
    this.#calls.delete(id);
    // Don't cancel an unread request body: that is up to the HTTP server.
    if (this.#streams.size > 0) this.#streams.delete(id);
  }

  #checkLater(): void {
    this.#isChecking = true;
    this.#timers.after(checkIntervalMs, () => {
      this.#isChecking = false;
      for (const [id, call] of this.#calls.entries()) {
        if (call.client === null) continue;
        if (!this.#isChecking) this.#checkLater();
        // On Deno the first check costs as much as a request, and most calls end before their second one.
        if (call.checks++ === 0 || !call.client.isClosed(true)) continue;
        const isHalf = !call.client.isClosed();
        if (!isHalf || !call.isHalfClosed) this.#send({ type: "gone", id, isHalf });
        call.isHalfClosed = true;
        if (!isHalf) call.client = null;
      }
    });
  }

  /** Returns the stream that the other side has under this number. */
  #remoteStream(stream: number, ended: () => void): ReadableStream<Uint8Array> {
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      const id = ++this.#lastId;
      this.#send({ type: "pull", id, stream });
      const { body } = await this.#result<{ readonly body: Uint8Array | null }>(id, null);
      if (body !== null) return controller.enqueue(body);
      ended();
      controller.close();
    };
    return new ReadableStream<Uint8Array>(
      {
        pull: (controller) =>
          pull(controller).catch((error) => {
            ended();
            throw error;
          }),
        cancel: () => {
          ended();
          this.#send({ type: "cancel", stream });
        },
      },
      { highWaterMark: 0 },
    );
  }

  async #read(stream: number): Promise<{ readonly body: Uint8Array | null }> {
    const source = this.#streams.get(stream);
    const reader = source !== undefined && "getReader" in source ? source.getReader() : source;
    if (reader !== undefined) this.#streams.set(stream, reader);
    const next = await reader?.read().catch((error) => {
      this.#forget(stream);
      throw error;
    });
    // A cancelled stream must not look complete.
    if (next === undefined || !this.#streams.has(stream)) throw new Error("the stream was cancelled");
    if (next.done) this.#forget(stream);
    return { body: next.value ?? null };
  }

  #cancel(stream: number): void {
    const source = this.#streams.get(stream);
    if (source === undefined) return;
    const client = this.#clients.get(-stream);
    if (client !== undefined) client.state = "closed";
    this.#forget(stream);
    source.cancel().catch(ignore);
  }

  #forget(stream: number): void {
    this.#streams.delete(stream);
    this.#clients.delete(-stream);
  }

  #pack(given: unknown, stream: number): Value {
    const value = given as Value;
    const body = value?.body;
    if (typeof body !== "object" || body === null) return value;
    if (isBytes(body)) this.#bodies.push(body);
    else this.#streams.set(stream, body);
    return { ...value, body: isBytes(body) ? body.length : "stream" };
  }

  #send(message: Message): void {
    const items = this.#items;
    if (items.length === 0) this.#timers.soon(this.#flush);
    // Delta-encode only calls and results with a complete body. Those are the requests and replies, which are frequent.
    if ((message.type === "call" || message.type === "result") && typeof message.value?.body === "number") {
      const method = message.type === "call" ? message.method : null;
      items.push(method, message.id);
      codecOf(this.#sent, method).pack(message.value, items);
    } else items.push(message);
  }

  readonly #flush = (): void => {
    const items = this.#items;
    const bytes = this.#bodies.length === 0 ? null : joinBytes(this.#bodies);
    this.#items = [];
    this.#bodies = [];
    if (!this.#isClosed) this.#post({ items, bytes }, bytes === null ? [] : [bytes.buffer]);
  };
}
