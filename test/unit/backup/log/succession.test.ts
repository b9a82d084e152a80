import { describe, expect, test } from "vitest";
import type { ShippingOptions } from "../../../../src/core/backup/log/mod.ts";
import { StoreRefusal } from "../../../../src/core/backup/objects/exchange.ts";
import { MemoryStore } from "./memory-store.ts";
import { ModelLog, restore } from "./model-log.ts";
import { checkReplica, copyOf, leaderOf, ship, time, write } from "./shipping-fixture.ts";

/** Starts a single node that has shipped two states. `kill` cuts it off from the store for good. */
async function startOwner(storeChanges: Partial<MemoryStore> = {}) {
  const [store, log] = [Object.assign(new MemoryStore(time.clock.nowMs), storeChanges), new ModelLog()];
  const node = leaderOf(log);
  const change = async (pgno: number): Promise<void> => {
    write(log, [pgno], 50);
    node.catchUp();
    await time.pass(1_500);
  };
  const { shipper } = ship(store, node);
  await change(1);
  await change(2);
  const kill = async (): Promise<void> => {
    node.isLeading = false;
    await shipper.finish(0);
  };
  return { store, log, node, shipper, change, kill };
}

/** Starts a cluster that was restored from the second state. */
function startSuccessor(store: MemoryStore, log: ModelLog, options: Partial<ShippingOptions> = {}) {
  const { own, node } = copyOf(log, 2, 0, "two");
  const shipping = ship(store, node, { restored: { txid: 2, point: null }, ...options });
  const startedMs = time.nowMs;
  const change = (): void => {
    write(own, [30], 50);
    node.catchUp();
  };
  return { ...shipping, own, node, change, settledMs: shipping.shipper.settled().then(() => time.nowMs - startedMs) };
}

const ownerOf = async (store: MemoryStore) =>
  (await new Response(await store.get("quolite-cluster", null)).text()).split("\n")[0];

async function stop(shipper: { finish(limitMs: number | null): Promise<string | null> }): Promise<string | null> {
  const finishing = shipper.finish(null);
  await time.pass(10_000);
  return finishing;
}

describe("a restored cluster whose predecessor is gone", () => {
  test.each([
    ["shut down cleanly", 100],
    ["was killed a moment ago", 5_000],
    ["left no presence file", 16_000],
  ])(
    "a restored cluster ships its first write within a second if the backup's previous owner %s",
    async (how, settledMsMax) => {
      const owner = await startOwner();
      await (how === "shut down cleanly" ? owner.shipper.finish(5_000) : owner.kill());
      if (how === "left no presence file") owner.store.objects.delete("quolite-presence");
      const next = startSuccessor(owner.store, owner.log);
      await time.pass(settledMsMax);
      expect(await next.settledMs).toBeLessThanOrEqual(settledMsMax);
      next.change();
      await time.pass(1_000);
      expect([restore(owner.store, 2), restore(owner.store, 3)]).toEqual([owner.log.newest, next.own.newest]);
      expect(await stop(next.shipper)).toBeNull();
    },
  );

  test("a restored cluster takes over a Litestream backup whose last file is dated in the future", async () => {
    const owner = await startOwner();
    await owner.kill();
    for (const [key, object] of owner.store.objects)
      if (key.startsWith("quolite-")) owner.store.objects.delete(key);
      else owner.store.objects.set(key, { ...object, modifiedMs: time.nowMs + 86_400_000 });
    const next = startSuccessor(owner.store, new ModelLog().copy(0));
    next.change();
    await time.pass(17_000);
    expect(next.shipper.status).toMatchObject({ shipping: true });
    await stop(next.shipper);
  });

  test("a restored cluster that restarts while waiting still takes over the backup, and locks other clusters out", async () => {
    const owner = await startOwner();
    const first = startSuccessor(owner.store, owner.log);
    await time.pass(3_000);
    await stop(first.shipper);
    await owner.kill();
    const again = ship(owner.store, copyOf(owner.log, 2, 1, "two").node).shipper;
    await time.pass(10_000);
    expect(again.status).toMatchObject({ shipping: true });
    await stop(again);
    const other = ship(owner.store, copyOf(owner.log, 2, 1, "three").node).shipper;
    await time.pass(90_000);
    expect(other.status).toMatchObject({ error: expect.stringContaining("it belongs to the cluster two") });
    await stop(other);
  });
});

describe("a restored cluster while the backup's owner is running", () => {
  test("a restored cluster uploads nothing while the backup's owner runs, and reports unshipped changes on shutdown", async () => {
    const owner = await startOwner();
    const drill = startSuccessor(owner.store, owner.log);
    await time.pass(2_000);
    expect(await drill.settledMs).toBeLessThan(2_000);
    drill.change();
    await time.pass(100_000);
    expect(drill.shipper.status).toMatchObject({
      shipping: false,
      error: expect.stringContaining("the cluster one is still running"),
      lacks_since: expect.any(String),
    });
    expect(drill.shipper.lagMs).toBe(100_000);
    expect(await stop(drill.shipper)).toMatch(/^memory lacks the changes since /);
    expect([await ownerOf(owner.store), checkReplica(owner.store, owner.log)]).toEqual(["one", [1, 2]]);
    await stop(owner.shipper);
  });

  test("a restored cluster can't take over the backup while its owner's upload hangs", async () => {
    const owner = await startOwner();
    const upload = Promise.withResolvers<"answered">();
    owner.store.next = (call) => (call.startsWith("put ltx/0/") ? upload.promise : "answered");
    await owner.change(3);
    const drill = startSuccessor(owner.store, owner.log);
    drill.change();
    await time.pass(60_000);
    expect(await ownerOf(owner.store)).toBe("one");
    upload.resolve("answered");
    await stop(drill.shipper);
    await stop(owner.shipper);
  });

  test("a restored cluster without changes doesn't take over the backup while its owner restarts", async () => {
    const owner = await startOwner();
    const drill = startSuccessor(owner.store, owner.log);
    await time.pass(5_000);
    await stop(owner.shipper);
    const restarted = ship(owner.store, leaderOf(owner.log, 2)).shipper;
    await time.pass(60_000);
    expect([await ownerOf(owner.store), await stop(drill.shipper)]).toEqual(["one", null]);
    await stop(restarted);
  });

  test("a restored cluster doesn't take over the backup during a leader change in the owning cluster", async () => {
    const owner = await startOwner();
    owner.node.isOnlyVoter = () => false;
    const drill = startSuccessor(owner.store, owner.log);
    drill.change();
    await time.pass(5_000);
    await owner.shipper.finish(5_000);
    await time.pass(4_000);
    const nextLeader = ship(owner.store, leaderOf(owner.log, 2)).shipper;
    await time.pass(60_000);
    expect(await ownerOf(owner.store)).toBe("one");
    await stop(drill.shipper);
    await stop(nextLeader);
  });

  test.each([
    ["shuts down cleanly", 1_000],
    ["is killed", 10_000],
  ])("a restored cluster ships its changes once the backup's owner %s", async (how, withinMs) => {
    const owner = await startOwner();
    const next = startSuccessor(owner.store, owner.log);
    next.change();
    await time.pass(12_000);
    await (how === "is killed" ? owner.kill() : owner.shipper.finish(5_000));
    await time.pass(withinMs);
    expect(restore(owner.store, 3)).toEqual(next.own.newest);
    expect(next.lines.join()).not.toContain("without the last changes");
    await stop(next.shipper);
  });

  test.each(["shuts down cleanly", "is killed"])(
    "a restored cluster that is shutting down still ships its changes if the backup's owner %s just afterwards",
    async (how) => {
      const owner = await startOwner();
      const next = startSuccessor(owner.store, owner.log);
      next.change();
      await time.pass(12_000);
      const finishing = next.shipper.finish(null);
      await time.pass(1_500);
      await (how === "is killed" ? owner.kill() : owner.shipper.finish(5_000));
      await time.pass(9_000);
      expect([await finishing, restore(owner.store, 3)]).toEqual([null, next.own.newest]);
    },
  );
});

describe("a successor on standby", () => {
  const point = "0000000000000002";

  /** Resolves to the refusal that a client's write gets, or to null, which must take less than two seconds. */
  async function tryWrite({ shipper }: Pick<ReturnType<typeof ship>, "shipper">): Promise<string | null> {
    let refusal: string | null | undefined;
    void shipper.requestWrites().then(() => {
      refusal = shipper.writeRefusal;
    });
    await time.pass(2_000);
    expect(refusal).toBeDefined();
    return refusal ?? null;
  }

  test("refuses writes while the owner answers, and accepts the first one after the owner has stopped", async () => {
    const owner = await startOwner();
    const next = startSuccessor(owner.store, owner.log);
    expect(await tryWrite(next)).toMatch(/accepts no writes.*the cluster one is still running/);
    await time.pass(700_000);
    await owner.shipper.finish(5_000);
    expect([await tryWrite(next), await ownerOf(owner.store), next.node.standby]).toEqual([null, "two", null]);
    await stop(next.shipper);
  });

  test("restores the owner's later writes before it accepts any, and tries again after a failure", async () => {
    const owner = await startOwner();
    const refusals: (string | null)[] = [];
    const restoreAgain = async (): Promise<number> => {
      if (refusals.push(next.shipper.writeRefusal) === 1) throw new Error("the download has failed");
      next.change();
      return 3;
    };
    const next = startSuccessor(owner.store, owner.log, { restoreAgain });
    await owner.change(3);
    await stop(owner.shipper);
    expect(refusals).toEqual([expect.any(String), expect.stringContaining("the download has failed")]);
    expect([await tryWrite(next), restore(owner.store, 4)]).toEqual([null, next.own.newest]);
    expect(next.lines.join()).not.toContain("without the last changes");
    await stop(next.shipper);
  });

  test("never replaces later writes that it can't restore, even after a restart, unless the operator allows it", async () => {
    const owner = await startOwner();
    const idle = startSuccessor(owner.store, owner.log);
    await owner.change(3);
    await stop(owner.shipper);
    expect(await stop(idle.shipper)).toBeNull();
    const restarted = ship(owner.store, idle.node);
    expect(await tryWrite(restarted)).toMatch(/it has newer data.*-restore-from.*-replicate-takeover/);
    await stop(restarted.shipper);
    expect([await ownerOf(owner.store), checkReplica(owner.store, owner.log)]).toEqual(["one", [1, 2, 3]]);
    const allowed = ship(owner.store, idle.node, { mayReplace: true });
    expect([await tryWrite(allowed), restore(owner.store, 4)]).toEqual([null, idle.own.newest]);
    expect(allowed.lines.join()).toContain("previous owner, which remain in the restore point 0000000000000003");
    await stop(allowed.shipper);
  });

  test("ends its standby as a follower once its cluster is the owner", async () => {
    const owner = await startOwner();
    const follower = startSuccessor(owner.store, owner.log);
    follower.node.isLeading = false;
    await stop(owner.shipper);
    expect(follower.shipper.writeRefusal).not.toBeNull();
    const leader = startSuccessor(owner.store, owner.log);
    await time.pass(2_000);
    expect(follower.shipper.writeRefusal).toBeNull();
    await Promise.all([stop(leader.shipper), follower.shipper.finish(0)]);
  });

  test("goes back to a chosen restore point if the owner had stopped before, but only once", async () => {
    const owner = await startOwner();
    await owner.change(3);
    await stop(owner.shipper);
    const next = startSuccessor(owner.store, owner.log, { restored: { txid: 2, point } });
    await time.pass(2_000);
    expect(restore(owner.store, 4)).toEqual(next.own.newest);
    await stop(next.shipper);
    const again = ship(owner.store, copyOf(owner.log, 2, 0, "three").node, { restored: { txid: 2, point } });
    expect(await tryWrite(again)).toMatch(/already been rolled back.*remove -restore-at.*0000000000000004/);
    expect(owner.store.names("ltx/0/")).toHaveLength(4);
    await stop(again.shipper);
  });

  test("goes back to a chosen restore point only for a client's write if the owner was still running", async () => {
    const owner = await startOwner();
    await owner.change(3);
    const next = startSuccessor(owner.store, owner.log, { restored: { txid: 2, point } });
    await time.pass(3_000);
    await stop(owner.shipper);
    await time.pass(60_000);
    expect(await ownerOf(owner.store)).toBe("one");
    expect([await tryWrite(next), restore(owner.store, 4)]).toEqual([null, next.own.newest]);
    await stop(next.shipper);
  });
});

test.each([
  ["may lack a volume", true, expect.stringMatching(/accepts no writes.*belongs to the cluster one.*-restore-from/)],
  ["has a volume", false, null],
])(
  "a cluster that finds another's replica uploads nothing, and refuses writes only if it %s",
  async (_, mayLackVolume, refusal) => {
    const owner = await startOwner();
    await stop(owner.shipper);
    const { shipper } = ship(owner.store, copyOf(owner.log, 0, 1, "two").node, { mayLackVolume });
    await time.pass(90_000);
    expect([shipper.writeRefusal, checkReplica(owner.store, owner.log)]).toEqual([refusal, [1, 2]]);
    await stop(shipper);
  },
);

test("a new cluster gets a replica without files once its owner is gone", async () => {
  const store = new MemoryStore(time.clock.nowMs);
  const first = ship(store, leaderOf(new ModelLog())).shipper;
  await time.pass(2_000);
  const { own, node } = copyOf(new ModelLog(), 0, 1, "two");
  const second = ship(store, node).shipper;
  await time.pass(60_000);
  expect(await ownerOf(store)).toBe("one");
  await stop(first);
  expect(restore(store, 1)).toEqual(own.newest);
  await stop(second);
});

describe.each([
  ["a restored cluster", false],
  ["a copy of its data directory", true],
])("an owner that has lost the backup to %s", (_, isCopy) => {
  async function lose() {
    const owner = await startOwner();
    owner.node.isLeading = false;
    const { own, node } = copyOf(owner.log, 2, 1, isCopy ? "one" : "two");
    const drill = ship(owner.store, node, { restored: isCopy ? null : { txid: 2, point: null } }).shipper;
    await time.pass(10_000);
    owner.node.isLeading = true;
    await time.pass(5_000);
    expect(restore(owner.store, 3)).toEqual(own.newest);
    return { owner, drill };
  }

  test("leaves the newer data alone, even with writes of its own, until the operator chooses", async () => {
    const { owner, drill } = await lose();
    await owner.change(3);
    await stop(drill);
    await time.pass(90_000);
    expect(owner.store.names("ltx/0/")).toHaveLength(3);
    expect(owner.shipper.status).toMatchObject({ error: expect.stringMatching(/newer data.*-replicate-takeover/) });
    expect(await stop(owner.shipper)).toContain("lacks the changes");
  });
});

test("an owner gets the backup back with its unshipped writes from a drill that has changed nothing", async () => {
  const owner = await startOwner();
  owner.node.isLeading = false;
  const drill = startSuccessor(owner.store, owner.log);
  await time.pass(10_000);
  owner.node.isLeading = true;
  await time.pass(5_000);
  await owner.change(3);
  expect(await ownerOf(owner.store)).toBe("two");
  await stop(drill.shipper);
  expect(restore(owner.store, 3)).toEqual(owner.log.newest);
  expect(await stop(owner.shipper)).toBeNull();
});

test("an earlier leader of a cluster that has lost the backup doesn't mistake shipped writes for unshipped ones", async () => {
  const owner = await startOwner();
  owner.node.isLeading = false;
  const later = leaderOf(owner.log, 2);
  const { shipper } = ship(owner.store, later);
  write(owner.log, [3], 50);
  for (const node of [owner.node, later]) node.catchUp();
  await time.pass(2_000);
  later.isLeading = false;
  const drill = ship(owner.store, copyOf(owner.log, 3, 1, "two").node, { restored: { txid: 3, point: null } }).shipper;
  await time.pass(10_000);
  later.isLeading = true;
  await time.pass(5_000);
  [later.isLeading, owner.node.isLeading] = [false, true];
  await stop(drill);
  await time.pass(40_000);
  expect([await ownerOf(owner.store), owner.store.names("ltx/0/").length]).toEqual(["two", 4]);
  await stop(shipper);
  await stop(owner.shipper);
});

describe("an owner whose store charges for requests", () => {
  test("sends fewer than 12,000 requests a day while it is idle, of which 1,800 are listings", async () => {
    const owner = await startOwner({ chargesRequests: true });
    await time.pass(360_000);
    const calls: string[] = [];
    owner.store.next = (call) => {
      calls.push(call);
      return "answered";
    };
    await time.pass(480_000);
    const perDay = (kind: string) => calls.filter((call) => call.startsWith(kind)).length * 180;
    expect([perDay("put"), perDay("list")]).toEqual([0, 1_800]);
    expect(perDay("")).toBeLessThan(12_000);
    expect(owner.shipper.successAgeMs).toBeLessThan(300_000);
    await stop(owner.shipper);
  });

  test("keeps the backup against a drill while it is idle", async () => {
    const owner = await startOwner({ chargesRequests: true });
    const drill = startSuccessor(owner.store, owner.log);
    drill.change();
    await time.pass(60_000);
    expect(await ownerOf(owner.store)).toBe("one");
    await stop(owner.shipper);
    await stop(drill.shipper);
  });

  test.each([
    ["idle", 0, 16_000],
    ["busy", 10, 5_000],
  ])("is succeeded in time if it is killed while %s", async (_, changes, withinMs) => {
    const owner = await startOwner({ chargesRequests: true });
    for (let change = 0; change < changes; change++) await owner.change(3);
    await owner.kill();
    const next = startSuccessor(owner.store, owner.log, { restored: { txid: 2 + changes, point: null } });
    await time.pass(withinMs);
    expect(next.shipper.status).toMatchObject({ shipping: true });
    await stop(next.shipper);
  });
});

test("a store that forbids overwriting gets every change without a failure, also after a restart", async () => {
  const owner = await startOwner({
    put(this: MemoryStore, key, body, options) {
      if (options.ifAbsent !== true) return Promise.reject(new StoreRefusal("AccessDenied", 403));
      return MemoryStore.prototype.put.call(this, key, body, options);
    },
  });
  expect(await stop(owner.shipper)).toBeNull();
  const { shipper } = ship(owner.store, owner.node);
  await owner.change(3);
  expect([checkReplica(owner.store, owner.log), owner.shipper.failures, shipper.failures]).toEqual([[1, 2, 3], 0, 0]);
  await stop(shipper);
});

test.each([
  [null, 8_000, true],
  [null, 10_000, false],
  [25_000, 24_000, true],
  [2_000, 3_000, false],
])(
  "with a stop timeout of %s ms and a store that fails for %i ms, the last write is shipped: %s",
  async (limitMs, awayMs, isShipped) => {
    const owner = await startOwner();
    owner.store.next = () => "refused";
    await owner.change(3);
    const finishing = owner.shipper.finish(limitMs);
    await time.pass(awayMs);
    owner.store.next = () => "answered";
    await time.pass(1_000);
    expect([await finishing, checkReplica(owner.store, owner.log).length]).toEqual(
      isShipped ? [null, 3] : [expect.stringContaining("lacks"), 2],
    );
  },
);

test("a restored cluster continues the backup after a delayed upload from the previous owner arrives", async () => {
  const owner = await startOwner();
  const upload = Promise.withResolvers<"answered">();
  owner.store.next = (call) => (call.startsWith("put ltx/0/") ? upload.promise : "answered");
  await owner.change(3);
  owner.node.isLeading = false;
  owner.store.next = () => "answered";
  const next = startSuccessor(owner.store, owner.log);
  await time.pass(6_000);
  upload.resolve("answered");
  await time.pass(1_000);
  next.change();
  await time.pass(2_000);
  expect([restore(owner.store, 3), restore(owner.store, 4)]).toEqual([owner.log.newest, next.own.newest]);
  await stop(next.shipper);
  await stop(owner.shipper);
});

test.each([0, 2_000])(
  "the leader of a restored cluster still ships its changes if it loses its followers %i ms before shutdown",
  async (earlierMs) => {
    const owner = await startOwner();
    await owner.kill();
    const next = startSuccessor(owner.store, owner.log);
    next.node.isOnlyVoter = () => false;
    next.change();
    await time.pass(600);
    next.node.isLeading = false;
    await time.pass(earlierMs);
    expect([await stop(next.shipper), restore(owner.store, 3)]).toEqual([null, next.own.newest]);
  },
);

test("a restored cluster that is shutting down waits until an unanswered claim on the backup expires, then uploads", async () => {
  const owner = await startOwner();
  owner.store.objects.delete("quolite-presence");
  const next = startSuccessor(owner.store, owner.log);
  next.change();
  await time.pass(5_000);
  await owner.kill();
  const finishing = next.shipper.finish(null);
  await time.pass(20_000);
  expect([await finishing, restore(owner.store, 3)]).toEqual([null, next.own.newest]);
});
