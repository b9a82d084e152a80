/** An outbox on a disk in memory, with virtual time and a hub whose answers the test chooses. */
import { expect, onTestFinished, test } from "vitest";
import { createHasher, databaseIdentity, logIndex } from "../../../../src/core/base/mod.ts";
import type { HubRoute } from "../../../../src/core/edge/device/mod.ts";
import { Outbox, type OutboxOptions } from "../../../../src/core/edge/outbox/outbox.ts";
import type { NotedDelivery } from "../../../../src/core/peers/wire/mod.ts";
import { AsyncFiles, blockingFiles, delay } from "../../../../src/core/ports/mod.ts";
import type { OutboxCall, OutboxPage, OutboxStatus } from "../../../../src/core/service/mod.ts";
import {
  encodeOutboxAnswer,
  type OutboxRun,
  type SettledWrite,
  splitBatch,
  splitNotedBatch,
} from "../../../../src/core/sql/request/mod.ts";
import type { WriteNote } from "../../../../src/core/sql/results/mod.ts";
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
    const rejections = Array.from({ length: count }, (_, position) => ({
      position,
      error: "no",
      code: "SQLITE_ERROR",
    }));
    return { count, rejections, obstacle: null };
  };
const full: Hub = () => ({ count: 0, rejections: [], obstacle: { message: "full", isSuspect: false } });

class Device {
  readonly files: FaultyFiles;
  readonly time = new VirtualTime();
  readonly stop = new AbortController();
  readonly outbox: Outbox;
  readonly deliveries: NotedDelivery[] = [];
  readonly notes: WriteNote[] = [];
  /** What the copy says about rejected writes. */
  settled: readonly SettledWrite[] = [];
  /** The hub never answers for these databases. */
  readonly busyDatabases = new Set<string>();
  isHubOld = false;
  /** Null while the device is offline. */
  #hub: Hub | null = null;
  sentBytes = 0;
  /** When the copy gets the hub's entries. */
  copiedAtMs = 0;
  isDiskHung = false;

  constructor(options: Partial<OutboxOptions> = {}, files = new FaultyFiles()) {
    this.files = files;
    const { time } = this;
    const { run } = blockingFiles(this.files);
    const { stop } = this;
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
      losses: { problem: null, confirmed: async () => {}, forget: async () => 0 },
      copy: { version: () => this.settled.length, settledWrites: async () => this.settled },
      targetOf: async (name) => ({
        ok: true,
        value: name === undefined ? { type: "default" } : { type: "named", name, identity: databaseIdentity(0) },
      }),
      failed: (error) => expect.fail(String(error)),
      ...options,
    });
  }

  async #call(name: string, delivery: NotedDelivery, { body }: { body: Uint8Array<ArrayBuffer> }) {
    if (name === "outbox-counts") return { type: "answered", value: {}, body: null };
    if (name === "outbox-deliver" && this.isHubOld) return { type: "failed", error: { type: "unsupported" } };
    const { after, target } = delivery;
    if (target.type === "named" && this.busyDatabases.has(target.name)) return new Promise(() => {});
    const { notes = [], writes = body } = (name === "outbox-deliver" ? splitNotedBatch(body) : null) ?? {};
    this.deliveries.push(delivery);
    this.notes.push(...notes);
    this.sentBytes += writes.length;
    const run = (this.#hub ?? full)(splitBatch(writes, Number.POSITIVE_INFINITY)?.length ?? 0);
    const rejections = run.rejections.map((one) => ({ ...one, position: after + one.position }));
    const answer = { through: after + run.count, knownFrom: 0, lostCount: 0, rejections, obstacle: run.obstacle };
    return { type: "answered", value: { type: "json", index: logIndex(1) }, body: encodeOutboxAnswer(answer) };
  }

  /** Connects to this hub, or disconnects, and lets the outbox do all that needs no pause. */
  link(hub: Hub | null): Promise<void> {
    this.#hub = hub;
    this.outbox.linkChanged();
    return this.time.pass(0);
  }

  add(value: string, length = 0, options: { key?: string; database?: string } = {}) {
    const body = new TextEncoder().encode(JSON.stringify([["SELECT ?", value.padEnd(length)]]));
    return this.outbox.serve({ type: "add", format: "json", body, ...options });
  }

  async addMany(count: number, length = 0): Promise<void> {
    const replies = await Promise.all(Array.from({ length: count }, (_, nth) => this.add(`${nth}`, length)));
    expect(replies.filter(({ type }) => type !== "done")).toEqual([]);
  }

  async valueOf(call: OutboxCall): Promise<unknown> {
    const reply = await this.outbox.serve(call);
    return reply.type === "done" ? reply.value : reply;
  }

  async list(options: Partial<Extract<OutboxCall, { type: "list" }>> = {}): Promise<OutboxPage> {
    return (await this.valueOf({ type: "list", state: null, after: null, ...options })) as OutboxPage;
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
  const path = `${dir}/${device.files.list(dir).find((name) => name.endsWith(".pending"))}`;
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

test("a key is stored once, also if its repetitions share a sync, and each database has its own", async () => {
  const device = new Device();
  const key = "0:sale";
  const replies = await Promise.all([
    device.add("tea", 0, { key }),
    device.add("tea", 0, { key }),
    device.add("cake", 0, { key }),
    device.add("cake", 0, { key, database: "other" }),
  ]);
  const [{ id } = { id: "" }] = (await device.list()).writes;
  const replay = { value: { id }, isReplayed: true };
  expect(replies).toMatchObject([{ value: { id } }, replay, { code: "IDEMPOTENCY_KEY_REUSED" }, { type: "done" }]);
  expect(await device.status()).toMatchObject({ pending: 2 });
  await device.link(applying);
  expect(await device.add("tea", 0, { key })).toMatchObject(replay);
});

test("a resent write keeps its ID and key, names its origin, and leaves once the hub has settled that", async () => {
  const device = new Device();
  await device.add("tea", 0, { key: "0:sale" });
  await device.link(rejecting(1));
  const [first = expect.fail("it is rejected")] = (await device.status()).rejected;
  const { id, added_at } = first;
  const body = '["SELECT 2"]';
  await device.valueOf({ type: "replace", id, format: "json", body: new TextEncoder().encode(body) });
  await device.time.pass(0);
  expect(await device.valueOf({ type: "resend", id })).toEqual({ count: 1 });
  await device.time.pass(0);
  expect((await device.list()).writes).toEqual([
    { id, state: "rejected", key: "sale", added_at, error: "no", code: "SQLITE_ERROR", body },
  ]);
  const original = { file: device.deliveries[0]?.fileSecret ?? "", position: 0 };
  expect(device.notes).toMatchObject([
    { id, key: "sale", original: null },
    { id, original },
    { id, original },
  ]);
  device.settled = [{ ...original, settlement: "applied" }];
  await device.time.pass(2_000);
  expect(await device.status()).toMatchObject({ rejected_count: 0 });
  expect(await device.add("tea", 0, { key: "0:sale" })).toMatchObject({ value: { id }, isReplayed: true });
});

test("a hub of 0.8.0 gets new writes, but no resend that an operator may have retried", async () => {
  const device = new Device();
  await device.add("tea");
  await device.link(rejecting(1));
  await device.link(null);
  await device.add("cake");
  await device.valueOf({ type: "resend", id: null });
  device.isHubOld = true;
  await device.link(applying);
  await device.time.pass(30_000);
  expect(await device.status()).toMatchObject({ pending: 1, problem: expect.stringContaining("after 0.8.0") });
  device.isHubOld = false;
  await device.time.pass(60_000);
  expect(await device.status()).toMatchObject({ pending: 0 });
});

test("the tries of a slow write add up over the starts of a short-lived program", async () => {
  const slow: Hub = () => ({ count: 0, rejections: [], obstacle: { message: "interrupted", isSuspect: true } });
  const files = new FaultyFiles();
  const lastTries = [];
  for (let start = 0; start < 5; start++) {
    const device = new Device({}, files);
    if (start === 0) await device.add("slow");
    await device.link(slow);
    device.stop.abort();
    await device.outbox.close();
    lastTries.push(...device.deliveries.map(({ isLastTry }) => isLastTry));
  }
  expect(lastTries).toEqual([false, false, false, false, true]);
});

test("databases that keep their batches waiting hold up no other", async () => {
  const device = new Device();
  for (const database of ["a", "b", "c"]) {
    device.busyDatabases.add(database);
    await device.add("waits", 0, { database });
  }
  await device.add("arrives");
  await device.link(applying);
  await device.time.pass(3_000);
  expect(await device.status()).toMatchObject({ pending: 3 });
});

test("pages list each pending and rejected write once, and a watcher wakes at a change", async () => {
  const device = new Device();
  await device.addMany(3);
  await device.link(rejecting(3));
  await device.link(null);
  await device.addMany(4, 400_000);
  await device.valueOf({ type: "resend", id: (await device.status()).rejected[0]?.id ?? "" });
  const listed = [];
  let page = await device.list({ limit: 2 });
  for (; page.next !== null; page = await device.list({ limit: 2, after: page.next })) listed.push(...page.writes);
  const places = [...listed, ...page.writes].map(({ id, state }) => `${id.slice(0, 3)} ${state[0]}`);
  expect(places).toEqual(["1-1 r", "1-2 r", "1-3 p", "1-4 p", "1-5 p", "2-0 p", "1-0 p"]);
  const changed = device.list({ state: "rejected", unlike: page.version });
  await device.time.pass(5_000);
  await device.valueOf({ type: "forget", id: null });
  expect(await changed).toMatchObject({ pending: 5, writes: [] });
});
