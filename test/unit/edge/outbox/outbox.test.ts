/** An outbox on a disk in memory, with virtual time and a hub whose answers the test chooses. */
import { expect, onTestFinished, test } from "vitest";
import { createHasher, logIndex } from "../../../../src/core/base/mod.ts";
import type { HubRoute } from "../../../../src/core/edge/device/mod.ts";
import { Outbox, type OutboxOptions } from "../../../../src/core/edge/outbox/outbox.ts";
import type { OutboxDelivery } from "../../../../src/core/peers/wire/mod.ts";
import { AsyncFiles, blockingFiles, delay } from "../../../../src/core/ports/mod.ts";
import type { OutboxCall, OutboxStatus } from "../../../../src/core/service/mod.ts";
import { encodeOutboxAnswer, type OutboxRun, splitBatch } from "../../../../src/core/sql/request/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { Rng } from "../../../support/rng.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

const hasher = await createHasher();
const dir = "/data/outbox";
const hourMs = 3_600_000;

/** Decides what the hub does with a batch of so many writes. */
type Hub = (count: number) => OutboxRun;
const applying: Hub = (count) => ({ count, rejections: [], obstacle: null });
const rejecting =
  (countMax: number): Hub =>
  (offered) => {
    const count = Math.min(offered, countMax);
    const rejections = Array.from({ length: count }, (_, position) => ({ position, error: "no" }));
    return { count, rejections, obstacle: null };
  };
const full: Hub = () => ({ count: 0, rejections: [], obstacle: { message: "full", isSuspect: false } });

class Device {
  readonly files = new FaultyFiles();
  readonly time = new VirtualTime();
  readonly outbox: Outbox;
  /** Null while the device is offline. */
  #hub: Hub | null = null;
  sentBytes = 0;
  /** When the copy gets the hub's entries. */
  copiedAtMs = 0;
  isDiskHung = false;

  constructor(options: Partial<OutboxOptions> = {}) {
    const { time } = this;
    const { run } = blockingFiles(this.files);
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const receives = async (_: unknown, waitMsMax: number): Promise<boolean> => {
      const waitMs = Math.min(waitMsMax, this.copiedAtMs - time.nowMs());
      if (waitMs > 0) await delay(time, waitMs);
      return time.nowMs() >= this.copiedAtMs;
    };
    const connection = { call: this.#call.bind(this) };
    const route = { connection, receives, awaitCopy: () => receives(0, 5_000) } as unknown as HubRoute;
    const compression = { compress: async (bytes: Uint8Array) => bytes } as OutboxOptions["ports"]["compression"];
    this.outbox = new Outbox({
      dir,
      files: new AsyncFiles((call) => (this.isDiskHung ? new Promise(() => {}) : run(call))),
      ports: { clock: time, timers: time, entropy: new Rng(1, "outbox"), compression },
      hasher,
      link: {
        route: () => (this.#hub === null ? null : route),
        problem: () => null,
        isMisfit: () => false,
        locate: async (one) => one,
      },
      log: { log: () => {} } as unknown as OutboxOptions["log"],
      stopping: stop.signal,
      targetOf: async () => ({ ok: true, value: { type: "default" } }),
      failed: (error) => expect.fail(String(error)),
      ...options,
    });
  }

  async #call(name: string, { after }: OutboxDelivery, { body }: { body: Uint8Array<ArrayBuffer> }) {
    if (name !== "outbox-send") return { type: "answered", value: {}, body: null };
    this.sentBytes += body.length;
    const run = (this.#hub ?? full)(splitBatch(body, Number.POSITIVE_INFINITY)?.length ?? 0);
    const rejections = run.rejections.map(({ position, error }) => ({ position: after + position, error }));
    const answer = { through: after + run.count, knownFrom: 0, lostCount: 0, rejections, obstacle: run.obstacle };
    return { type: "answered", value: { type: "json", index: logIndex(1) }, body: encodeOutboxAnswer(answer) };
  }

  /** Connects to this hub, or disconnects, and lets the outbox do all that needs no pause. */
  link(hub: Hub | null): Promise<void> {
    this.#hub = hub;
    this.outbox.linkChanged();
    return this.time.pass(0);
  }

  add(value: string, length = 0) {
    const body = new TextEncoder().encode(JSON.stringify([["SELECT ?", value.padEnd(length)]]));
    return this.outbox.serve({ type: "add", format: "json", body });
  }

  async addMany(count: number, length = 0): Promise<void> {
    const replies = await Promise.all(Array.from({ length: count }, (_, nth) => this.add(`${nth}`, length)));
    expect(replies.filter(({ type }) => type !== "done")).toEqual([]);
  }

  async valueOf(call: OutboxCall): Promise<unknown> {
    const reply = await this.outbox.serve(call);
    return reply.type === "done" ? reply.value : reply;
  }

  async status(): Promise<OutboxStatus> {
    return (await this.valueOf({ type: "status", after: null })) as OutboxStatus;
  }
}

test("a full outbox refuses writes, counts rejected ones, and has room again when they are gone", async () => {
  const device = new Device({ bytesMax: 3 * 1024 * 1024 });
  const isFull = { code: "UNAVAILABLE", message: expect.stringContaining("the outbox is full") };
  const replies = await Promise.all(Array.from({ length: 40 }, () => device.add("a", 100_000)));
  expect(replies.slice(31)).toMatchObject(Array(9).fill(isFull));
  expect(await device.status()).toMatchObject({ pending: 31 });
  await device.link(rejecting(100));
  expect(await device.add("b", 100_000)).toMatchObject(isFull);
  expect(await device.valueOf({ type: "resend", id: null })).toEqual({ count: 31 });
  await device.time.pass(0);
  expect(await device.valueOf({ type: "forget", id: null })).toEqual({ count: 31 });
  expect(await device.status()).toMatchObject({ pending: 0, bytes: 0 });
  await device.addMany(31, 100_000);
});

test("a damaged write is never sent again, because its values may have changed", async () => {
  const device = new Device();
  await device.add("price 100");
  await device.add("sound");
  const path = `${dir}/${device.files.list(dir)[0]}`;
  device.files.flip(path, Buffer.from(device.files.bytes(path)).indexOf("100"), 8);
  await device.link(rejecting(100));
  await device.link(null);
  const [damaged] = (await device.status()).rejected;
  expect(damaged).toMatchObject({ error: expect.stringContaining("damaged"), body: '[["SELECT ?","price 900"]]' });
  const refusal = await device.valueOf({ type: "resend", id: damaged?.id ?? "" });
  expect(refusal).toMatchObject({ code: "INVALID_REQUEST", message: expect.stringContaining("damaged") });
  expect(await device.valueOf({ type: "resend", id: null })).toEqual({ count: 1 });
  expect(await device.status()).toMatchObject({ pending: 1, rejected: [damaged] });
});

test.each(["resend", "forget"] as const)("a write is added while many rejected ones get a %s", async (type) => {
  const device = new Device();
  await device.addMany(300);
  await device.link(rejecting(1));
  let isOver = false;
  const all = device.valueOf({ type, id: null }).finally(() => {
    isOver = true;
  });
  await device.status();
  await device.add("urgent");
  expect(isOver).toBe(false);
  // The hub goes on rejecting, and no write is taken a second time.
  expect(await all).toEqual({ count: 300 });
});

test("a hub that runs only a part of each batch gets little more than that", async () => {
  const device = new Device();
  await device.addMany(4_000, 100);
  await device.link(rejecting(50));
  expect(await device.status()).toMatchObject({ pending: 0, rejected_count: 4_000 });
  expect(device.sentBytes).toBeLessThan(5 * 4_000 * 120);
});

test("a large write that has to wait costs little traffic", async () => {
  const device = new Device();
  await device.add("large", 1_000_000);
  await device.link(full);
  await device.time.pass(24 * hourMs);
  expect(device.sentBytes).toBeLessThan(60_000_000);
  await device.link(applying);
  expect(await device.status()).toMatchObject({ pending: 0 });
});

test("flush waits for the copy for as long as its timeout allows", async () => {
  const device = new Device();
  device.copiedAtMs = 60_000;
  await device.link(applying);
  await device.add("a");
  const replies = [20_000, 90_000].map((timeoutMs) => device.valueOf({ type: "flush", timeoutMs }));
  await device.time.pass(60_000);
  expect(await Promise.all(replies)).toMatchObject([
    { code: "UNAVAILABLE", message: expect.stringContaining("doesn't show them yet") },
    { pending: 0 },
  ]);
});

test("a hanging disk doesn't keep the outbox from closing", async () => {
  const device = new Device();
  await device.add("a");
  device.isDiskHung = true;
  void device.add("b");
  const closed = device.outbox.close().then(() => "closed");
  await device.time.pass(60_000);
  expect(await Promise.race([closed, "open"])).toBe("closed");
});

test("writes that the disk refuses leave no files behind", async () => {
  const device = new Device();
  device.files.onChange = (what) => {
    if (what.startsWith("write")) throw new Error("disk quota exceeded");
  };
  for (let nth = 0; nth < 5; nth++) expect(await device.add("a")).toMatchObject({ code: "UNAVAILABLE" });
  expect(device.files.list(dir)).toEqual([]);
});
