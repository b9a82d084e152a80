import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { IdentityFile } from "../../../../src/core/backup/age/mod.ts";
import { parseRestoreTarget, ReplicaReader, type RestoreTarget } from "../../../../src/core/backup/log/mod.ts";
import type { ReplicaPlace } from "../../../../src/core/backup/objects/mod.ts";
import { createHasher, goTime } from "../../../../src/core/base/mod.ts";
import { type LtxHeader, ltxName, txid, txidText } from "../../../../src/core/storage/ltx/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { type Pages, writeLtx } from "../../../support/ltx-fixtures.ts";
import { expectedStates, ReplicaHarness } from "./replica-harness.ts";

const hasher = await createHasher();
const { signal } = new AbortController();
const timers = { soon: (run: () => void) => void setImmediate(run) };
const clock = { nowMs: Date.now };
const identity = new IdentityFile(new ReplicaHarness().files, "-identity", []);
const readerOf = (place: ReplicaPlace): ReplicaReader =>
  new ReplicaReader(place, identity, hasher, { clock, timers }, signal);
const newest: RestoreTarget = { type: "newest" };

interface Restored {
  /** TXID of the state, or the error. */
  readonly end: string;
  readonly bytes: Uint8Array;
  /** Names of the files that were read, in order. */
  readonly names: readonly string[];
}

/** `planned`: called when the files are chosen, before they are read. */
async function restore(
  { place }: ReplicaHarness,
  target: RestoreTarget,
  planned: () => void = () => undefined,
): Promise<Restored> {
  const file = new FaultyFiles().open("/database", "create");
  const names: string[] = [];
  const restored = await readerOf(place).restore(target, file, {
    planned({ files }) {
      names.push(...files.map(({ key }) => key));
      planned();
    },
    received: () => undefined,
  });
  const bytes = new Uint8Array(file.sizeBytes());
  file.readAt(bytes, 0);
  return { end: restored.ok ? txidText(restored.value.last) : restored.error, bytes, names };
}

const sha256 = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");

function target(text: string): RestoreTarget {
  const parsed = parseRestoreTarget(text);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

describe.each(["litestream-frames", "litestream-blocks"])("the backup fixture %s", (replica) => {
  const states = [...expectedStates(replica)];
  const last = states.at(-1)?.[0] ?? "";

  test.each([true, false])(
    "a restore to each TXID matches Litestream's output (from level 0 files only: %s)",
    async (isCompacted) => {
      const harness = new ReplicaHarness(replica);
      for (const level of isCompacted ? [1, 2, 9] : []) harness.remove(level);
      for (const [id, { bytes, sha256: sum }] of states) {
        const restored = await restore(harness, target(id));
        expect([restored.end, restored.bytes.length, sha256(restored.bytes)]).toEqual([id, bytes, sum]);
      }
      expect((await restore(harness, newest)).end).toBe(last);
    },
  );

  test("a point-in-time restore returns the newest state before that time", async () => {
    const harness = new ReplicaHarness(replica);
    for (const [at, [, { timestamp }]] of states.entries()) {
      const before = await restore(harness, target(timestamp));
      expect(before.end).toEqual(
        states[at - 1]?.[0] ?? expect.stringMatching(/^the oldest state is of .*, which is not before/),
      );
      const after = { type: "time", timeMs: Date.parse(timestamp) + 1 } as const;
      expect((await restore(harness, after)).end).toBe(states[at]?.[0]);
    }
    expect((await restore(harness, target("2100-01-01T00:00:00+02:00"))).end).toBe(last);
  });

  test("restoring the newest state of a compacted backup reads at most two files", async () => {
    const { names } = await restore(new ReplicaHarness(replica), newest);
    expect(names.length).toBeLessThanOrEqual(2);
  });
});

test("a replica without level 0 is listed and restored as Litestream restores it", async () => {
  const harness = new ReplicaHarness("litestream-snapshot");
  const id = txidText(txid(1));
  const expected = expectedStates("litestream-snapshot").get(id);
  expect(await readerOf(harness.place).states()).toEqual([{ txid: 1, timeMs: Date.parse(expected?.timestamp ?? "") }]);
  for (const wanted of [newest, target(id), target("2100-01-01T00:00:00Z")]) {
    const { end, bytes } = await restore(harness, wanted);
    expect([end, sha256(bytes)]).toEqual([id, expected?.sha256]);
  }
});

test("a restore that lacks files explains why, and names the nearest state that can be restored", async () => {
  const harness = new ReplicaHarness("litestream-frames");
  for (const level of [1, 2]) harness.remove(level);
  harness.remove(9, [ltxName(txid(1), txid(8))]);
  harness.remove(0, [ltxName(txid(5), txid(5))]);
  expect((await restore(harness, newest)).end).toBe(
    "the state 0000000000000009 can't be restored: files after 0000000000000004 are missing; " +
      "the nearest state that can be restored is 0000000000000004",
  );
  expect((await restore(harness, target("0000000000000005"))).end).toBe(
    "the state 0000000000000005 is not in the replica, but 0000000000000004 is",
  );
  expect((await restore(harness, target("0000000000000004"))).end).toBe("0000000000000004");
  const states = await readerOf(harness.place).states();
  expect(states.map(({ txid }) => txid)).toEqual([1, 2, 3, 4]);
  for (const level of [0, 9]) harness.remove(level);
  expect((await restore(harness, newest)).end).toBe("no LTX files were found");
  harness.files.makeDir("/replica/generations");
  expect((await restore(harness, newest)).end).toMatch("this is a replica of Litestream before 0.5");
});

test("a restore to a state before the oldest snapshot is rejected", async () => {
  const harness = new ReplicaHarness("litestream-frames");
  for (const level of [1, 2]) harness.remove(level);
  harness.remove(0, [ltxName(txid(1), txid(1))]);
  harness.remove(9, [ltxName(txid(1), txid(1))]);
  expect((await restore(harness, target("0000000000000002"))).end).toBe(
    "the state 0000000000000002 can't be restored: there is no snapshot before it; " +
      "the nearest state that can be restored is 0000000000000003",
  );
  const [oldest] = await readerOf(harness.place).states();
  const oldestMs = oldest?.timeMs ?? 0;
  for (const timeMs of [0, oldestMs])
    expect((await restore(harness, { type: "time", timeMs })).end).toContain(
      `the oldest state is of ${goTime(oldestMs)},`,
    );
  expect((await restore(harness, target("0000000000000001"))).end).toBe(
    "the state 0000000000000001 is not in the replica, but 0000000000000003 is",
  );
});

test("a restore names a corrupt file in its error, and succeeds from other files once that one is removed", async () => {
  const harness = new ReplicaHarness("litestream-frames");
  const name = `ltx/9/${ltxName(txid(1), txid(8))}`;
  const file = harness.files.open(`/replica/${name}`, "write");
  file.writeAt(new Uint8Array([1]), file.sizeBytes() - 1);
  expect((await restore(harness, newest)).end).toBe(
    `the file ${name} has a wrong checksum. Move it away and try again: other files may lead to the same state`,
  );
  harness.remove(9, [ltxName(txid(1), txid(8))]);
  expect((await restore(harness, newest)).end).toBe("0000000000000009");
});

const page = (letter: string, size = 512): Uint8Array => new Uint8Array(size).fill(letter.charCodeAt(0));

function put(harness: ReplicaHarness, level: number, header: Partial<LtxHeader>, pages: Pages): void {
  const whole = {
    pageSize: 512,
    pageCount: 1,
    first: txid(1),
    last: txid(1),
    timeMs: 1,
    secondOpinionMs: null,
    entry: null,
    ...header,
  };
  harness.put(`ltx/${level}/${ltxName(whole.first, whole.last)}`, writeLtx(whole, pages));
}

test("a restore follows a database that shrinks, grows and changes its page size", async () => {
  const harness = new ReplicaHarness();
  const text = async (): Promise<string> => {
    const { end, bytes } = await restore(harness, newest);
    return /^0+/.test(end) ? new TextDecoder().decode(bytes).replace(/(.)\1{511}/g, "$1") : end;
  };
  put(
    harness,
    0,
    { pageCount: 3 },
    new Map([
      [1, page("a")],
      [2, page("b")],
      [3, page("c")],
    ]),
  );
  put(harness, 0, { first: txid(2), last: txid(2) }, new Map());
  expect(await text()).toBe("a");
  put(
    harness,
    0,
    { first: txid(3), last: txid(3), pageCount: 3 },
    new Map([
      [2, page("d")],
      [3, page("e")],
    ]),
  );
  expect(await text()).toBe("ade");
  const large = { first: txid(4), last: txid(4), pageSize: 1024, pageCount: 2 };
  put(
    harness,
    0,
    large,
    new Map([
      [1, page("f", 1024)],
      [2, page("g", 1024)],
    ]),
  );
  expect(await text()).toBe("ffgg");
  put(harness, 0, { ...large, first: txid(5), last: txid(5), pageCount: 4 }, new Map([[4, page("h", 1024)]]));
  expect(await text()).toMatch("lacks 1 of the pages by which the database has grown");
});

test("a restore switches to the compacted file when its planned files are compacted away", async () => {
  const harness = new ReplicaHarness();
  for (const last of [1, 2, 3, 4])
    put(harness, 0, { first: txid(last), last: txid(last) }, new Map([[1, page(String(last))]]));
  const restored = await restore(harness, newest, () => {
    put(harness, 2, { first: txid(2), last: txid(4) }, new Map([[1, page("x")]]));
    harness.remove(0, harness.names(0).slice(1));
  });
  expect([restored.end, restored.bytes]).toEqual(["0000000000000004", page("x")]);
  expect(restored.names.at(-1)).toBe(`ltx/2/${ltxName(txid(2), txid(4))}`);
});

test("a restore target is parsed as a TXID or an RFC 3339 time, and anything else is rejected", () => {
  expect(target("00000000000000ff")).toEqual({ type: "txid", txid: 255 });
  expect(target("2026-12-20T02:35:32.982Z")).toEqual({ type: "time", timeMs: 1_797_734_132_982 });
  expect(target("2026-12-20T04:35:33+02:00")).toEqual({ type: "time", timeMs: 1_797_734_133_000 });
  for (const text of ["02:35:33+00", "02:35:33.000000 UTC", "08:05:33 +0530", "01:35:33-01"])
    expect(target(`2026-12-20 ${text}`)).toEqual({ type: "time", timeMs: 1_797_734_133_000 });
  const wrong = ["", "ff", "2026-12-20", "2026-12-20 02:35:32", "2026-02-29T00:00:00Z", "2026-12-20T02:35:32", "now"];
  for (const text of [...wrong, "0000000000000000", "2026-12-20T24:00:00Z", "2026-13-01T00:00:00Z"])
    expect(parseRestoreTarget(text)).toMatchObject({ ok: false });
});

test.each([
  ["trusts the node's timestamps if the bucket's clock is still ahead by the same amount", 600_000, 600_000, true],
  ["trusts the node's timestamps if they were a minute off a bucket whose clock is correct", 60_000, 0, true],
  ["fails if they were further off a bucket whose clock is correct", 61_000, 0, false],
  ["trusts the node's timestamps if a file server's clock was slightly ahead", 20_000, undefined, true],
  ["fails if a file server's clock was far ahead of the node's", 600_000, undefined, false],
])("a point-in-time restore %s", async (_, aheadMs, clockAheadMs, isNodeTrusted) => {
  const harness = new ReplicaHarness();
  Object.assign(harness.place.store, { clockAheadMs });
  for (const nth of [1, 2]) {
    const times = { timeMs: nth * 10_000, secondOpinionMs: nth * 10_000 + aheadMs };
    put(harness, 0, { first: txid(nth), last: txid(nth), ...times }, new Map([[1, page("a")]]));
  }
  const { end } = await restore(harness, { type: "time", timeMs: 15_000 });
  expect(end).toMatch(isNodeTrusted ? /^0+1$/ : /a clock was wrong/);
});
