import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type LogIndex, logIndex, Prng } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import type { FoundPieces, LaterPieces } from "../../../../src/core/storage/archive/row-archive.ts";
import { type ArchiveCommand, RowArchiver } from "../../../../src/core/storage/archive/row-archiver.ts";
import { changesDir, logDir, rowFilePath } from "../../../../src/core/storage/files/paths.ts";
import { InspectedDir } from "../../../../src/core/storage/inspection/inspected-dir.ts";
import { segmentHeaderBytes } from "../../../../src/core/storage/log/mod.ts";
import type { RowPosition } from "../../../../src/core/storage/rows/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { expectChanges, type LoggedEntry, RowsLog, startAt } from "../files/rows-fixture.ts";
import { dir, hasher, mustDo, mustOpen, openStorage } from "../files/storage-fixture.ts";
import { blobChange, changes, type EncodedChange } from "../rows/changes-fixture.ts";

const mebibyte = 1024 * 1024;

/** A node's log and archive. */
class Node {
  readonly files: FaultyFiles;
  readonly log: RowsLog;
  readonly told: string[] = [];
  archiver: RowArchiver;
  bytesMax = 256 * mebibyte;
  neededAfter: LogIndex | null = null;
  after = logIndex(0);

  constructor(files = new FaultyFiles(), log = new RowsLog(files)) {
    this.files = files;
    this.log = log;
    this.archiver = this.#start();
  }

  /** Returns a node that starts with the same files. */
  copy(): Node {
    const files = this.files.clone();
    return new Node(files, this.log.copy(files));
  }

  command(through: number = this.log.lastIndex): ArchiveCommand {
    const { bytesMax, neededAfter, after } = this;
    return { after, through: logIndex(through), bytesMax, neededAfter, neededBytesMax: 4 * bytesMax };
  }

  read(after: RowPosition, through?: number, bytesMax = 2000) {
    const order = this.command(through);
    this.archiver.catchUp(order);
    return this.archiver.read(order, after, bytesMax);
  }

  expectAll(from = startAt(0), through = this.log.lastIndex): void {
    expectChanges(this.log, (after) => this.read(after, through), from, through);
  }

  /** Starts again after a power loss, or after a SIGKILL if `seed` is null. */
  restart(seed: number | null): void {
    const rng = new Prng(seed ?? 1);
    if (seed !== null) this.files.crash(() => rng.below(1000) / 1000);
    this.log.reopen();
    this.archiver = this.#start();
  }

  /** Makes a checkpoint as the background thread does. */
  checkpoint(): void {
    this.archiver.catchUp(this.command());
    this.archiver.sync();
    this.log.checkpoint(this.log.lastIndex);
  }

  #start(): RowArchiver {
    return new RowArchiver({ files: this.files, dir, hasher, log: (text) => this.told.push(text) });
  }
}

/** Changes with a blob of this size each. */
const blobs = (count: number, sizeBytes: number): readonly EncodedChange[] =>
  Array.from({ length: count }, (_, nth) => blobChange(nth, sizeBytes));

function pieces(found: FoundPieces | LaterPieces): FoundPieces {
  if (found.type !== "pieces") throw new Error(`the archive begins after entry ${found.after}`);
  return found;
}

const entry: fc.Arbitrary<LoggedEntry> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ type: fc.constant("rows" as const), changes, cuts: fc.constant([]) }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant("rows" as const),
      changes,
      cuts: fc.array(fc.integer({ min: 0, max: 3000 }), { maxLength: 4 }),
    }),
  },
  { weight: 2, arbitrary: fc.constant({ type: "noop" as const }) },
  { weight: 1, arbitrary: fc.constant({ type: "load" as const }) },
);

describe("reading the row change archive", () => {
  test("the change archive returns each row change once, across checkpoints, truncations, SIGKILL and power loss", async () => {
    const step = fc.oneof(
      { weight: 8, arbitrary: fc.record({ type: fc.constant("append" as const), entry }) },
      { weight: 2, arbitrary: fc.record({ type: fc.constant("catch-up" as const) }) },
      { weight: 1, arbitrary: fc.record({ type: fc.constant("checkpoint" as const) }) },
      {
        weight: 1,
        arbitrary: fc.record({ type: fc.constant("truncate" as const), count: fc.integer({ min: 1, max: 5 }) }),
      },
      { weight: 1, arbitrary: fc.record({ type: fc.constant("restart" as const), seed: fc.option(fc.nat()) }) },
    );
    await fc.assert(
      fc.property(fc.array(step, { minLength: 5, maxLength: 60 }), (steps) => {
        const node = new Node();
        /** Entries up to here were committed, so they stay. */
        let committed = 0;
        for (const one of steps) {
          if (one.type === "append") node.log.append(one.entry);
          else if (one.type === "restart") node.restart(one.seed);
          else if (one.type === "truncate") {
            const from = node.log.lastIndex + 1 - one.count;
            if (from > committed) node.log.truncateFrom(logIndex(from));
          } else {
            if (one.type === "checkpoint") node.checkpoint();
            else node.archiver.catchUp(node.command());
            committed = node.log.lastIndex;
          }
        }
        // Ends a transaction that lacks its last part.
        node.log.append({ type: "noop" });
        node.expectAll();
        const [place] = [...node.log.changes].filter(([, all]) => all !== null && all.length > 1);
        if (place !== undefined) node.expectAll(startAt(place[0] - 1, 1));
        expect(node.told).toEqual([]);
      }),
      { numRuns: 150 },
    );
  });

  test("the change archive loses nothing if the process is killed while creating a file and the power fails later", () => {
    for (let step = 1, isThrough = false; !isThrough; step++) {
      const node = new Node();
      for (let nth = 0; nth < 6; nth++) node.log.append({ type: "rows", changes: blobs(1, 3_000), cuts: [] });
      node.files.failAt = node.files.calls + step;
      try {
        node.archiver.catchUp(node.command());
        isThrough = true;
      } catch (error) {
        if (!(error instanceof FileError)) throw error;
      }
      node.files.failAt = Number.POSITIVE_INFINITY;
      node.restart(null);
      node.checkpoint();
      node.files.syncDir(logDir(dir));
      node.files.crash(() => 0);
      node.restart(null);
      node.expectAll();
    }
  });

  test("the change archive returns a large transaction in chunks of whole row changes, starting at any row", () => {
    const node = new Node();
    node.log.append({ type: "noop" });
    node.log.append({ type: "rows", changes: blobs(7, 400_000), cuts: [5, 1_000_000, 1_000_001, 2_500_000] });
    node.log.append({ type: "rows", changes: blobs(1, 10), cuts: [] });
    const entries = [...node.log.changes.keys()];
    const { bytes } = pieces(node.read(startAt(0)));
    expect(bytes.length).toBeLessThan(1_100_000);
    for (const row of [0, 1, 2, 5, 7]) node.expectAll(startAt((entries[0] ?? 0) - 1, row));
  });
});

describe("damage and gaps in the row change archive", () => {
  const small = new Node();
  for (let nth = 0; nth < 4; nth++) small.log.append({ type: "rows", changes: blobs(nth, 3 + nth), cuts: [] });
  small.checkpoint();
  small.log.append({ type: "rows", changes: blobs(2, 5), cuts: [] });
  const path = rowFilePath(dir, logIndex(1));
  const whole = small.files.bytes(path);

  /** Reads everything that a node with this file still has. */
  const expectNoneWrong = (bytes: Uint8Array): void => {
    const node = small.copy();
    node.files.put(path, bytes);
    let place = startAt(0);
    for (let found = node.read(place); place.index < node.log.lastIndex; found = node.read(place)) {
      if (found.type === "pieces") {
        const { end } = found;
        expectChanges(node.log, (after) => node.read(after), place, end.index);
        place = end;
        continue;
      }
      expect(node.told).toEqual([expect.stringMatching(/has no row changes of entries \d to 4$/)]);
      place = startAt(found.after);
    }
  };

  test("a change archive file truncated at any offset yields correct changes or a reported gap", () => {
    for (let length = 0; length < whole.length; length++) expectNoneWrong(whole.slice(0, length));
  });

  test("a change archive file with a corrupt byte at any offset yields correct changes or a reported gap", () => {
    for (let at = 0; at < whole.length; at++) expectNoneWrong(whole.with(at, (whole[at] ?? 0) ^ 0x41));
  });

  test("the change archive keeps the changes from before a range of log entries that the node skipped", () => {
    const node = new Node();
    for (let nth = 0; nth < 9; nth++) node.log.append({ type: "rows", changes: blobs(1, 100), cuts: [] });
    node.read(startAt(0), 3);
    node.after = logIndex(6);
    for (let round = 0; round < 2; round++) {
      node.expectAll(startAt(1), logIndex(3));
      expect(node.read(startAt(3))).toEqual({ type: "later", after: 6 });
      expect(node.read(startAt(5))).toEqual({ type: "later", after: 6 });
      node.expectAll(startAt(6));
      node.archiver.sync();
      node.restart(round);
    }
    expect(node.told).toEqual([]);
  });

  test("inspecting a data directory detects a corrupt change archive file without writing anything", () => {
    const files = new FaultyFiles();
    mustOpen(openStorage(files, 8192)).close();
    const check = () => mustDo(InspectedDir.open(files, dir, hasher)).readChanges();
    expect(check()).toBe(null);
    files.put(path, whole);
    expect(check()).toEqual({ after: 0, through: 4, sizeBytes: whole.length, damage: [] });
    files.flip(path, 50, 1);
    const { calls } = files;
    expect(check()).toMatchObject({ through: 0 });
    expect(files.calls).toBe(calls);
  });

  test("a corrupt log segment leaves a reported gap in the change archive, and later changes are still archived", () => {
    const node = new Node();
    for (let nth = 0; nth < 3; nth++) node.log.append({ type: "rows", changes: blobs(1, 1_000), cuts: [] });
    const [segment = ""] = node.files.list(logDir(dir));
    node.files.flip(`${logDir(dir)}/${segment}`, segmentHeaderBytes + 1_500, 1);
    expect(node.read(startAt(1))).toEqual({ type: "later", after: 3 });
    expect(node.told).toEqual([expect.stringMatching(/has no row changes of entries 2 to 3$/)]);
    for (let nth = 0; nth < 12; nth++) node.log.append({ type: "rows", changes: blobs(1, 1_000), cuts: [] });
    const found = node.read(startAt(3));
    if (found.type !== "later") throw new Error("they are gone");
    node.log.append({ type: "rows", changes: blobs(1, 1_000), cuts: [] });
    node.expectAll(startAt(found.after));
  });

  test("a lost change archive restarts at the next whole transaction if the log begins in the middle of one", () => {
    const node = new Node();
    node.log.append({ type: "rows", changes: blobs(5, 3_000), cuts: [3_000, 6_000, 9_000, 12_000] });
    node.checkpoint();
    node.archiver.remove();
    node.log.append({ type: "rows", changes: blobs(1, 10), cuts: [] });
    expect(node.read(startAt(0))).toEqual({ type: "later", after: 5 });
    node.expectAll(startAt(5));
  });

  test("the change archive logs a corrupt file as damaged and resumes reading after a gap", () => {
    const node = new Node();
    node.bytesMax = mebibyte;
    for (let nth = 0; nth < 12; nth++) node.log.append({ type: "rows", changes: blobs(1, 50_000), cuts: [] });
    node.expectAll();
    const [, second = ""] = node.files.list(changesDir(dir));
    node.files.flip(`${changesDir(dir)}/${second}`, 3000, 1);
    node.restart(null);
    expect(pieces(node.read(startAt(0))).end.index).toBeLessThan(4);
    const found = node.read(startAt(3));
    expect(found.type).toBe("later");
    expect(node.told).toEqual([expect.stringContaining(`${second} is damaged`)]);
    node.expectAll(startAt(found.type === "later" ? found.after : 0));
  });
});

describe("size limits of the row change archive", () => {
  const append = (node: Node, count: number, sizeBytes: number): void => {
    for (let nth = 0; nth < count; nth++) {
      node.log.append({ type: "rows", changes: blobs(1, sizeBytes), cuts: [] });
      node.archiver.catchUp(node.command());
    }
  };
  const archiveBytes = ({ files }: Node): number =>
    files.list(changesDir(dir)).reduce((sum, name) => sum + files.bytes(`${changesDir(dir)}/${name}`).length, 0);

  test("the change archive evicts its oldest changes to stay within its size limit", () => {
    const node = new Node();
    node.bytesMax = mebibyte;
    append(node, 60, 40_000);
    expect(archiveBytes(node)).toBeLessThanOrEqual(mebibyte);
    expect(archiveBytes(node)).toBeGreaterThan(mebibyte * 0.75);
    const found = node.read(startAt(0));
    expect(found.type === "later" && found.after).toBeGreaterThan(30);
    node.expectAll(startAt(found.type === "later" ? found.after : 0));
    expect(node.told).toEqual([]);
  });

  test("the change archive retains undelivered webhook changes beyond its limit, and logs when it evicts them", () => {
    const node = new Node();
    node.bytesMax = mebibyte;
    node.neededAfter = logIndex(10);
    append(node, 60, 40_000);
    node.expectAll(startAt(10));
    append(node, 60, 40_000);
    expect(archiveBytes(node)).toBeLessThanOrEqual(4 * mebibyte);
    expect(node.read(startAt(10)).type).toBe("later");
    expect(node.told[0]).toMatch(/^row changes up to entry \d+ are dropped before the webhook has them$/);
  });

  test("the change archive skips and logs a transaction that exceeds its size limit", () => {
    const node = new Node();
    node.bytesMax = mebibyte;
    append(node, 3, 10);
    node.log.append({ type: "rows", changes: blobs(5, 600_000), cuts: [] });
    append(node, 3, 10);
    expect(node.read(startAt(0))).toEqual({ type: "later", after: 4 });
    expect(node.told).toEqual(["the row changes of entry 4 are too many for this node's disk"]);
    node.expectAll(startAt(4));
  });

  test("a checkpoint succeeds on a full disk, at the cost of a gap in the change archive", () => {
    for (const roomBytes of [0, 50_000, 500_000, 50 * mebibyte]) {
      const node = new Node();
      append(node, 20, 40_000);
      node.log.append({ type: "rows", changes: blobs(10, 40_000), cuts: [] });
      node.files.roomBytes = node.files.usedBytes() + roomBytes;
      node.checkpoint();
      node.files.roomBytes = Number.POSITIVE_INFINITY;
      append(node, 2, 100);
      const found = node.read(startAt(0));
      node.expectAll(startAt(found.type === "later" ? found.after : 0));
      expect(found.type === "later").toBe(roomBytes < mebibyte);
    }
  });

  test("reading the change archive on a full disk does not fail, and works normally once space is freed", () => {
    const node = new Node();
    append(node, 3, 4_000);
    node.archiver.sync();
    node.log.append({ type: "rows", changes: blobs(1, 100), cuts: [] });
    node.files.roomBytes = node.files.usedBytes();
    const found = node.read(startAt(0));
    node.files.roomBytes = Number.POSITIVE_INFINITY;
    node.expectAll(startAt(found.type === "later" ? found.after : 0));
  });

  test("reading dropped row changes reports a gap without scanning log segments that may be deleted meanwhile", () => {
    const node = new Node();
    node.log.append({ type: "rows", changes: blobs(5, 3_000), cuts: [3_000, 6_000, 9_000, 12_000] });
    node.files.roomBytes = node.files.usedBytes();
    node.archiver.catchUp(node.command());
    node.files.roomBytes = Number.POSITIVE_INFINITY;
    const [first = "", ...later] = node.files.list(logDir(dir)).map((name) => `${logDir(dir)}/${name}`);
    const open = node.files.open.bind(node.files);
    const opened: string[] = [];
    node.files.open = (path, mode) => {
      // The log deletes its first segment after the reader has moved past it.
      if (opened.includes(first) && path === later.at(-1)) node.files.remove(first);
      opened.push(path);
      return open(path, mode);
    };
    expect(node.read(startAt(0))).toEqual({ type: "later", after: 5 });
  });

  test("disabling change capture deletes the archive's files, and enabling it again starts a new archive", () => {
    const node = new Node();
    append(node, 3, 10);
    node.archiver.remove();
    expect(node.files.list(changesDir(dir))).toEqual([]);
    node.log.append({ type: "unrecorded" });
    node.log.append({ type: "noop" });
    node.after = node.log.lastIndex;
    append(node, 3, 10);
    expect(node.read(startAt(0))).toEqual({ type: "later", after: 5 });
    node.expectAll(startAt(5));
    expect(node.told).toEqual([]);
  });
});
