import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { WorkerHandle, Workers } from "../../../src/core/ports/mod.ts";
import type { EchoCommand, EchoData } from "./echo-program.ts";
import type { Cases } from "./verdicts.ts";

/** A thread and its messages, in order. */
class Thread {
  readonly output: unknown[] = [];
  readonly exits: (string | null)[] = [];
  readonly #handle: WorkerHandle;
  #changed = (): void => undefined;

  constructor(workers: Workers, data: EchoData) {
    this.#handle = workers.start("reader", data, {
      message: (message) => {
        this.output.push(message);
        this.#changed();
      },
      exit: (error) => {
        this.exits.push(error);
        this.#changed();
      },
    });
  }

  post(order: EchoCommand, transfer?: readonly ArrayBuffer[]): void {
    this.#handle.post(order, transfer);
  }

  terminate(): void {
    this.#handle.terminate();
  }

  /** Waits until there are `count` messages. */
  async messages(count: number): Promise<readonly unknown[]> {
    while (this.output.length < count) {
      if (this.exits.length > 0) throw new Error(`the thread ended: ${this.exits[0]}`);
      await this.#change();
    }
    return this.output;
  }

  async exit(): Promise<string | null> {
    while (this.exits.length === 0) await this.#change();
    return this.exits[0] ?? null;
  }

  #change(): Promise<void> {
    return new Promise((resolve) => {
      this.#changed = resolve;
    });
  }
}

const later = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));
const started = { type: "started", role: "reader", name: "one", isModule: false };

export function workersCases(workers: Workers): Cases {
  const dies = async (type: "throw" | "throw-later" | "reject" | "exit", text: RegExp): Promise<void> => {
    const thread = new Thread(workers, { name: "one" });
    thread.post({ type });
    const reason = (await thread.exit()) ?? "null";
    assert.match(reason, text);
    assert.doesNotMatch(reason, /^\d+ \| /m, "the reason quotes no source lines");
    thread.post({ type: "echo", value: 1 });
    thread.terminate();
    await later(50);
    assert.equal(thread.exits.length, 1);
    assert.deepEqual(thread.output, [started]);
  };
  return {
    "a worker thread receives its role and data first, and then its messages in order": async () => {
      const thread = new Thread(workers, { name: "one" });
      for (let i = 0; i < 10_000; i++) thread.post({ type: "echo", value: i });
      const output = await thread.messages(10_001);
      assert.deepEqual(output[0], started);
      assert.deepEqual(
        output.slice(1),
        Array.from({ length: 10_000 }, (_, value) => ({ type: "echo", value })),
      );
      thread.terminate();
      assert.equal(await thread.exit(), null);
    },
    "messages to a worker thread are queued until it registers a receiver": async () => {
      const thread = new Thread(workers, { name: "one", delayMs: 100 });
      for (let value = 0; value < 10; value++) thread.post({ type: "echo", value });
      await thread.messages(1);
      thread.post({ type: "echo", value: 10 });
      const output = await thread.messages(12);
      assert.deepEqual(
        output.slice(1),
        Array.from({ length: 11 }, (_, value) => ({ type: "echo", value })),
      );
      thread.terminate();
    },
    "posting to a worker thread moves transferred buffers and copies the others": async () => {
      const thread = new Thread(workers, { name: "one" });
      const [moved, copied] = [new Uint8Array(1_000_000).fill(7), new Uint8Array([1, 2, 3])];
      thread.post({ type: "give-back", bytes: moved }, [moved.buffer]);
      thread.post({ type: "echo", value: copied });
      assert.equal(moved.length, 0);
      const [, bytes, left, echo] = await thread.messages(4);
      assert.deepEqual(bytes, { type: "bytes", bytes: new Uint8Array(1_000_000).fill(7) });
      assert.deepEqual(left, { type: "left", length: 0 });
      assert.deepEqual(echo, { type: "echo", value: copied });
      thread.terminate();
    },
    "worker messages preserve bigints, maps, null, floats and typed arrays": async () => {
      const thread = new Thread(workers, { name: "one" });
      const value = {
        big: 2n ** 63n,
        none: null,
        map: new Map([[1, [true, "\u0000ü"]]]),
        float: -0.5,
        bytes: new Uint8Array(3),
      };
      thread.post({ type: "echo", value });
      const [, echo] = await thread.messages(2);
      assert.deepEqual(echo, { type: "echo", value });
      thread.terminate();
    },
    "worker threads share a SharedArrayBuffer": async () => {
      const counter = new SharedArrayBuffer(4);
      const cell = new Int32Array(counter);
      const threads = [1, 2].map(() => new Thread(workers, { name: "one", counter }));
      for (const thread of threads) thread.post({ type: "add", count: 50_000 });
      for (const thread of threads) thread.post({ type: "echo", value: "done" });
      for (const thread of threads) await thread.messages(2);
      assert.equal(Atomics.load(cell, 0), 100_000);
      for (const thread of threads) thread.terminate();
    },
    "a compiled WebAssembly module can be passed to a worker thread at its start": async () => {
      const path = createRequire(import.meta.url).resolve("@sqlite.org/sqlite-wasm/sqlite3.wasm");
      const wasm = await WebAssembly.compile(readFileSync(path));
      const thread = new Thread(workers, { name: "one", wasm });
      assert.deepEqual((await thread.messages(1))[0], { ...started, isModule: true });
      thread.terminate();
    },
    "an uncaught error ends a worker thread, and is reported once": () =>
      dies("throw", /RangeError: thrown in a thread/),
    "an uncaught error in a callback ends a worker thread, and is reported once": () =>
      dies("throw-later", /RangeError: thrown later in a thread/),
    "an unhandled rejection ends a worker thread, and is reported once": () =>
      dies("reject", /RangeError: rejected in a thread/),
    "a worker thread that exits by itself is reported once": () => dies("exit", /ended by itself/),
    "a worker thread in a busy loop can be terminated, and sends no further messages": async () => {
      const thread = new Thread(workers, { name: "one" });
      thread.post({ type: "spin" });
      thread.post({ type: "echo", value: "never" });
      await thread.messages(2);
      thread.terminate();
      thread.terminate();
      assert.equal(await thread.exit(), null);
      await later(50);
      assert.deepEqual(thread.exits, [null]);
      assert.deepEqual(thread.output, [started, { type: "spinning" }]);
    },
    "a terminated worker thread handles no queued message after its exit is reported": async () => {
      for (const start of [{}, { delayMs: 50 }]) {
        const counter = new SharedArrayBuffer(4);
        const cell = new Int32Array(new SharedArrayBuffer(4));
        const thread = new Thread(workers, { name: "one", counter, ...start });
        thread.post({ type: "spin-until", cell });
        thread.post({ type: "add", count: 1 });
        await thread.messages(2);
        thread.terminate();
        await thread.exit();
        Atomics.store(cell, 0, 1);
        await later(200);
        assert.equal(Atomics.load(new Int32Array(counter), 0), 0);
      }
    },
    "starting a worker thread with data that can't be cloned reports an error": async () => {
      const missing = createMissing(workers);
      assert.notEqual(await missing, null);
    },
  };
}

/** Data that cannot be cloned must not leave an unused thread running. */
function createMissing(workers: Workers): Promise<string | null> {
  return new Promise((resolve) => {
    try {
      workers.start("reader", { name: () => undefined }, { message: () => undefined, exit: resolve });
    } catch (error) {
      resolve(String(error));
    }
  });
}
