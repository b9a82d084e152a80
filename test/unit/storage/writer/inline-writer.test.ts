import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createHasher, logIndex, term } from "../../../../src/core/base/mod.ts";
import type { Entropy } from "../../../../src/core/ports/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { verifyWireEntry } from "../../../../src/core/storage/log/mod.ts";
import { pageHash } from "../../../../src/core/storage/pages/mod.ts";
import { RowDecoder } from "../../../../src/core/storage/rows/mod.ts";
import {
  type FromEngine,
  packRequests,
  rerunCounts,
  SqlMemory,
  unpackResults,
} from "../../../../src/core/storage/work/mod.ts";
import { loadInlineWriter } from "../../../../src/core/storage/workers/mod.ts";
import type { DirectWrite, InlineWriter } from "../../../../src/core/storage/writer/mod.ts";
import { WatchedClock } from "../work/watched-clock.ts";
import { SmallNode } from "../workers/small-node.ts";
import { entropy, wasm } from "../workers/worker-double.ts";
import { type Ask, resultText } from "./group-fixture.ts";

const clock = new WatchedClock();
const limitMs = 3;
const hasher = await createHasher();

let node: SmallNode;
let inline: InlineWriter;
let output: FromEngine[];

/** Runs `write` under a write lease, and then hands the new entries to the engine. */
async function during(write: () => void, isCapturing = false): Promise<void> {
  node.engine.post({ type: "request-write-lease" });
  const { lease } = await node.engine.next("write-lease", "want-spare");
  if (lease === null) throw new Error("the log can be lent");
  const outputBefore = output.length;
  inline.begin({ ...lease, isCapturing }, node.base, node.frames);
  write();
  inline.sync();
  const written = inline.end();
  for (const message of output.slice(outputBefore))
    if (message.type === "executed" || message.type === "appended") node.frames.push(...message.frames);
  if (written === null) return;
  node.engine.post({ type: "return-write-lease", ...written });
  const { first, terms } = written.entries;
  if (terms.length > 0) node.committed = logIndex(first + terms.length - 1);
}

const run = (...asks: Ask[]): boolean =>
  inline.run(
    7,
    term(1),
    asks.map((ask) => node.request(ask)),
    limitMs,
  );

/** Returns the responses so far. */
const answers = (): string[] =>
  output.flatMap((message) => (message.type === "executed" ? [...unpackResults(message.results)].map(resultText) : []));

/** Returns the results of the last group of direct writes. */
function effects() {
  inline.sync();
  return output.findLast((message) => message.type === "executed")?.results.effects;
}

const inlineData = (segmentBytes = 256 * 1024) => ({
  dir: node.dir,
  wasm,
  cells: node.cells,
  extensions: { packs: [], files: [] },
  memory: new SqlMemory(1 << 29).share(),
  foreignKeys: true,
  bounds: { sqlBytesMax: 1e9, resultBytesMax: 1 << 29 },
  slowMs: 1_000,
  dirInode: null,
  segmentBytes,
});

async function start(segmentBytes: number): Promise<void> {
  [clock.pollMs, clock.passedMs] = [0, 0];
  node = await SmallNode.startInMemory(segmentBytes);
  const { files } = node;
  output = [];
  inline = await loadInlineWriter(inlineData(segmentBytes), { files, clock, entropy }, (message) =>
    output.push(message),
  );
  await inline.loadSqlite();
  await node.execute({ sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE, n INT DEFAULT 1)"] });
}

beforeEach(() => start(256 * 1024));

afterEach(() => node.remove());

const insert = (name: string): Ask => ({ sql: [["INSERT INTO t(name) VALUES(?)", name]] });

async function rows(): Promise<string> {
  const [result] = await node.execute({ endpoint: "request", sql: ["SELECT count(*), sum(n), max(id) FROM t"] });
  return result === undefined ? "" : resultText(result);
}

test.each(["engine", "inline writer"])(
  "in a cluster, a group commit that changes nothing appends a no-op log entry (run by the %s)",
  async (writer) => {
    const unchanged: Ask = { sql: ["UPDATE t SET n = 2 WHERE id = 7"] };
    const lastIndex = node.committed + 1;
    node.engine.post({ type: "share-entries", isOn: true });
    if (writer === "engine") {
      const requests = packRequests([node.request(unchanged)]).packed;
      node.engine.post({ type: "run-group", jobId: 7, term: term(1), requests });
      output.push(await node.engine.next("executed", "want-spare", "logged"));
    } else await during(() => expect(run(unchanged)).toBe(true));
    expect(output.at(-1)).toMatchObject({ type: "executed", lastIndex, frames: [] });
  },
);

describe("the main-thread writer", () => {
  test("writes on the main thread and on the engine thread append to the same log, and share SQLite's change counters", async () => {
    await node.execute(insert("a"));
    await during(() => {
      expect(run(insert("b"), insert("c"))).toBe(true);
      expect(answers()).toEqual([]);
      inline.sync();
      expect(run({ sql: ["UPDATE t SET n = n + 1 WHERE name = 'a'"], options: { raftIndex: true } })).toBe(true);
    });
    expect(answers()).toEqual([
      '{"results":[{"last_insert_id":2,"rows_affected":1}]}',
      '{"results":[{"last_insert_id":3,"rows_affected":1}]}',
      expect.stringMatching(/^{"results":\[{"last_insert_id":3,"rows_affected":1}\],"raft_index":\d+}$/),
    ]);
    // Both writers share the counters, as if they were one connection.
    const [after] = await node.execute({ sql: ["UPDATE t SET n = n + 1 WHERE name = 'b'"] });
    expect(after && resultText(after)).toBe('{"results":[{"last_insert_id":3,"rows_affected":1}]}');
    expect(await rows()).toContain("[[3,5,3]]");
  });

  test("the main-thread writer continues with a new SQLite instance after a crash", async () => {
    let isBroken = true;
    const fill: Entropy["fill"] = (into) => {
      if (isBroken) throw new RangeError("a trap");
      entropy.fill(into);
    };
    inline = await loadInlineWriter(inlineData(), { files: node.files, clock, entropy: { fill } }, (message) =>
      output.push(message),
    );
    await inline.loadSqlite();
    const random: Ask = { sql: ["INSERT INTO t(n) VALUES(random() * 0)"] };
    await during(() => expect([run(random), inline.hasSqlite, run(insert("a"))]).toEqual([false, false, false]));
    isBroken = false;
    await inline.loadSqlite();
    // The statement that caused the crash is still declined, because it might crash the new instance too.
    await during(() => expect([run(random), run(insert("a"))]).toEqual([false, true]));
    expect(await rows()).toContain("[[1,1,1]]");
  });

  test("the main-thread writer reports a constraint violation, and continues with the next request", async () => {
    await node.execute(insert("here"));
    const message = "UNIQUE constraint failed: t.name";
    // The embedded library sends `INSERT … RETURNING` in this form.
    const body = new TextEncoder().encode(
      JSON.stringify({ stmt: { sql: "INSERT INTO t(name) VALUES('here') RETURNING id" } }),
    );
    const single = { ...node.request({ endpoint: "request", sql: [] }), kind: kinds.request.single, body };
    await during(() => {
      expect(
        run(insert("a"), insert("here"), { sql: ["INSERT OR FAIL INTO t(name) VALUES('b'), ('here'), ('c')"] }),
      ).toBe(true);
      expect(inline.run(8, term(1), [single], limitMs)).toBe(true);
      expect(run({ sql: ["INSERT OR ROLLBACK INTO t(name) VALUES('here')"] })).toBe(false);
    });
    expect(answers()).toEqual([
      '{"results":[{"last_insert_id":2,"rows_affected":1}]}',
      `{"results":[{"error":"${message}"}]}`,
      `{"results":[{"error":"${message}"}]}`,
      expect.stringContaining('"code":"SQLITE_CONSTRAINT"'),
    ]);
    expect(await rows()).toContain("[[3,3,3]]");
  });

  const write = (sql: string, ...values: readonly unknown[]): DirectWrite => ({ sql, values, bytes: 1 });

  test("each embedded write in a group commit must satisfy deferred foreign keys on its own", async () => {
    await node.execute({ sql: ["CREATE TABLE child(t REFERENCES t(id) DEFERRABLE INITIALLY DEFERRED)"] });
    const [child, parent] = [write("INSERT INTO child VALUES(1)"), write("INSERT INTO t(id) VALUES(1)")];
    await during(() => {
      expect(inline.runDirect(7, term(1), [child, parent], limitMs)).toBe(false);
      expect(inline.runDirect(8, term(1), [parent, child], limitMs)).toBe(true);
      const alone = write("INSERT INTO child VALUES(2)");
      expect(inline.runDirect(9, term(1), [alone], limitMs)).toBe(true);
      expect(effects()?.[0]).toEqual({
        type: "constraint",
        error: { code: 787, message: "FOREIGN KEY constraint failed" },
      });
    });
    const [children] = await node.execute({ endpoint: "request", sql: ["SELECT count(*) FROM child"] });
    expect(children && resultText(children)).toContain("[[1]]");
    expect(rerunCounts(node.cells).inline_write).toBe(2);
  });

  test("the main thread either returns a result for each embedded write of a group commit, or declines all without effect", async () => {
    const insertDirect = (name: string) => write("INSERT INTO t(name) VALUES(:name)", { name });
    await node.execute(insert("a"));
    await during(() => {
      const writes = [insertDirect("b"), insertDirect("c"), write("UPDATE t SET n = ? WHERE id > ?", 7, 1n)];
      expect(inline.runDirect(7, term(1), writes, limitMs)).toBe(true);
      expect(effects()).toEqual([
        { type: "done", changes: 1, lastInsertRowid: 2n },
        { type: "done", changes: 1, lastInsertRowid: 3n },
        { type: "done", changes: 2, lastInsertRowid: null },
      ]);
      for (const wrong of [
        write("INSERT OR ROLLBACK INTO t(name) VALUES('a')"),
        write("INSERT INTO nowhere VALUES(1)"),
        write("DELETE FROM t; DELETE FROM t"),
        write("DELETE FROM t WHERE id = ?"),
      ])
        expect(inline.runDirect(8, term(1), [insertDirect("d"), wrong], limitMs), wrong.sql).toBe(false);
      expect(inline.runDirect(9, term(1), [insertDirect("d")], limitMs)).toBe(true);
    });
    expect(await rows()).toContain("[[4,16,4]]");
    // Other clients see nothing of it.
    const [after] = await node.execute({ sql: ["UPDATE t SET n = 0 WHERE id = 1"] });
    expect(after && resultText(after)).toBe('{"results":[{"last_insert_id":1,"rows_affected":1}]}');
  });

  test.each([false, true])(
    "a constraint violation fails only one embedded write of a group commit (change capture: %s)",
    async (isCapturing) => {
      await node.execute(insert("a"));
      const error = { code: 2067, message: "UNIQUE constraint failed: t.name" };
      await during(() => {
        const writes = [
          write("INSERT INTO t(name) VALUES('b')"),
          write("INSERT INTO t(name) VALUES('c'), ('a')"),
          write("INSERT OR FAIL INTO t(name) VALUES('d'), ('a'), ('e')"),
          write("INSERT INTO t(name) VALUES('f')"),
        ];
        expect(inline.runDirect(7, term(1), writes, limitMs)).toBe(true);
        expect(effects()).toEqual([
          { type: "done", changes: 1, lastInsertRowid: 2n },
          { type: "constraint", error },
          { type: "constraint", error },
          { type: "done", changes: 1, lastInsertRowid: 4n },
        ]);
        const alone = write("INSERT INTO t(name) VALUES('a')");
        expect(inline.runDirect(8, term(1), [alone], limitMs)).toBe(true);
        expect(effects()?.[0]).toEqual({ type: "constraint", error });
      }, isCapturing);
      const [names] = await node.execute({ endpoint: "request", sql: ["SELECT group_concat(name) FROM t"] });
      expect(names && resultText(names)).toContain('[["a,b,d,f"]]');
    },
  );

  test("the engine thread sees the right changes() after a main-thread write that changed no rows", async () => {
    await node.execute(insert("a"), insert("b"), { sql: ["CREATE TABLE past(changes)"] });
    await during(() => expect(run({ sql: ["UPDATE t SET n = 2 WHERE name = 'nobody'"] })).toBe(true));
    await node.execute({ sql: ["INSERT INTO past VALUES(changes())"] });
    const [past] = await node.execute({ endpoint: "request", sql: ["SELECT * FROM past"] });
    expect(past && resultText(past)).toContain("[[0]]");
  });

  test("the main-thread writer declines writes to the shadow tables of a virtual table", async () => {
    await node.execute({ sql: ["CREATE TABLE page_data(a)"] });
    const write: Ask = { sql: ["INSERT INTO page_data VALUES(1)"] };
    await during(() => expect(run(write)).toBe(true));
    await node.execute({ sql: ["CREATE VIRTUAL TABLE words USING fts5(word)"] });
    await during(() => {
      expect(run({ sql: ["DELETE FROM words_data"] })).toBe(false);
      expect(run({ sql: ['INSERT INTO "WORDS_config" VALUES(1, 2)'] })).toBe(false);
      expect(run(write)).toBe(true);
      expect(run(insert("a"))).toBe(true);
    });
  });

  test("the main-thread writer records row changes when change capture is on", async () => {
    await node.execute(insert("a"), { sql: ["CREATE TABLE w(k PRIMARY KEY, v) WITHOUT ROWID"] });
    await during(() => {
      expect(run({ sql: ["UPDATE t SET n = 2"] }, { sql: ["INSERT INTO w VALUES('x', 1.5)"] })).toBe(true);
      expect(run({ sql: ["DELETE FROM t"] })).toBe(true);
    }, true);
    const last = node.committed;
    const found: unknown[] = [];
    for (const index of [last - 1, last]) {
      node.engine.post({ type: "read-entries", jobId: 1, from: logIndex(index), through: last, bytesMax: 1 });
      const { entries } = await node.engine.next("entries", "want-spare");
      const entry = entries && verifyWireEntry(entries.bytes, 0, hasher, (pgno, page) => pageHash(hasher, pgno, page));
      if (entry === null || !("pages" in entry)) throw new Error("an entry of pages");
      const changes = new RowDecoder(entry.pages.rows);
      for (let change = changes.next(); change !== null; change = changes.next())
        if ("table" in change) found.push([change.type, change.table.name, change.oldRowId, change.newRowId]);
    }
    expect(found).toEqual([
      ["update", "t", 1, 1],
      ["insert", "w", 0, 0],
      ["delete", "t", 1, 0],
    ]);
  });

  test("writes that ran on the main thread survive a crash", async () => {
    await during(() => expect(run(insert("a"), insert("b"))).toBe(true));
    const { cut } = await node.crash();
    expect(cut).toBeNull();
    expect(await rows()).toContain("[[2,2,2]]");
  });

  test.each<[string, Ask]>([
    ["creates a table", { sql: ["CREATE TABLE u(a)"] }],
    ["names a missing table", { sql: ["INSERT INTO nowhere VALUES(1)"] }],
    ["uses INSERT … SELECT", { sql: ["INSERT INTO t(name) SELECT 'x' FROM t"] }],
    ["fires a trigger", { sql: ["INSERT INTO watched VALUES(1)"] }],
    ["has a very short timeout", { ...insert("x"), options: { dbTimeoutMs: 9 } }],
    ["follows an INSERT with DROP TABLE", { sql: ["INSERT INTO t(name) VALUES('y')", "DROP TABLE t"] }],
    ["has a large parameter", { sql: [["INSERT INTO t(name) VALUES(?)", "x".repeat(100_000)]] }],
  ])("the main-thread writer declines a whole group commit without any effect if a request %s", async (_, ask) => {
    await node.execute(insert("here"), { sql: ["CREATE TABLE watched(a)"] });
    await node.execute({ sql: ["CREATE TRIGGER r AFTER INSERT ON watched BEGIN DELETE FROM t; END"] });
    await during(() => {
      expect(run(insert("a"))).toBe(true);
      inline.sync();
      expect(run(insert("b"), ask)).toBe(false);
      expect(run(insert("c"))).toBe(true);
    });
    expect(answers()).toHaveLength(2);
    expect(await rows()).toContain("[[3,3,3]]");
  });

  test("the main-thread writer declines a write that takes too long", async () => {
    await node.execute({
      sql: [
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 5000) INSERT INTO t(name) SELECT n FROM c",
      ],
    });
    await during(() => {
      expect(run(insert("a"))).toBe(true);
      clock.pollMs = 0.5;
      expect(run({ sql: ["UPDATE t SET n = n + 1"] })).toBe(false);
      clock.pollMs = 0;
      expect(run(insert("b"))).toBe(true);
    });
    expect(await rows()).toContain("[[5002,5002,5002]]");
  });

  test("the main-thread writer declines a write whose foreign key actions make it slow to prepare", async () => {
    const child = (number: number): string =>
      `CREATE TABLE child${number}(t REFERENCES t(id) ON DELETE CASCADE ON UPDATE SET NULL)`;
    await node.execute({ sql: Array.from({ length: 50 }, (_, at) => child(at)) });
    await during(() => {
      expect(run(insert("a"))).toBe(true);
      clock.pollMs = 0.05;
      expect(run({ sql: ["DELETE FROM t WHERE id = 7"] })).toBe(false);
      expect(run(insert("b"))).toBe(true);
    });
  });

  test("the main-thread writer declines a write that changes many pages", async () => {
    const long = "x".repeat(3_500);
    for (let row = 0; row < 40; row++)
      await node.execute({ sql: [["INSERT INTO t(name) VALUES(?)", `${row}${long}`]] });
    // The current segment may be too full.
    for (let tries = 0; tries < 20; tries++) {
      await node.execute({ sql: ["UPDATE t SET n = 0 WHERE id < 10"] });
      await during(() => expect(run({ sql: ["UPDATE t SET n = n + 1 WHERE id <= 36"] })).toBe(false));
    }
  });

  test("the main-thread writer accepts a large group commit of embedded writes that change one page each", async () => {
    node.remove();
    await start(2 << 20);
    const long = "x".repeat(3_500);
    for (let row = 0; row < 40; row++)
      await node.execute({ sql: [["INSERT INTO t(name) VALUES(?)", `${row}${long}`]] });
    const writes = Array.from({ length: 40 }, (_, at) => write("UPDATE t SET n = 2 WHERE id = ?", at + 1));
    let isDone = false;
    // The current segment may be too full. Then the engine begins the next one.
    for (let tries = 0; tries < 2 && !isDone; tries++) {
      await during(() => {
        isDone = inline.runDirect(7, term(1), writes, limitMs);
      });
      if (!isDone) await node.execute({ sql: ["UPDATE t SET n = 0"] });
    }
    expect(isDone).toBe(true);
    expect(await rows()).toContain("[[40,80,40]]");
  });

  test("the main-thread writer declines a write that needs a new log segment", async () => {
    let count = 0;
    await during(() => {
      while (run(insert(`${count}`))) count++;
    });
    expect(count).toBeGreaterThan(10);
    await node.execute(insert("more"));
    await during(() => expect(run(insert("and more"))).toBe(true));
    expect(await rows()).toContain(`[[${count + 2},`);
  });

  test("no row is lost when main-thread writes interleave with engine thread writes, checkpoints and crashes", async () => {
    const step = fc.constantFrom("engine", "inline", "inline", "checkpoint", "crash");
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 25 }), async (steps) => {
        await node.execute({ sql: ["DELETE FROM t"] });
        let written = 0;
        for (const what of steps) {
          const name = `row ${written}`;
          if (what === "crash") await node.crash();
          else if (what === "checkpoint") await node.checkpoint([]);
          else {
            let isWritten = false;
            if (what === "inline")
              await during(() => {
                isWritten = run(insert(name));
              });
            // Its segment may be full.
            if (!isWritten) await node.execute(insert(name));
            written++;
          }
        }
        const [result] = await node.execute({
          endpoint: "request",
          sql: ["SELECT count(*), count(DISTINCT name) FROM t"],
        });
        expect(result && resultText(result)).toContain(`[[${written},${written}]]`);
      }),
      { numRuns: 30 },
    );
  });

  test("a follower's main thread appends the leader's entries, and declines those that don't continue the log", async () => {
    const other = await SmallNode.startInMemory();
    await other.execute({ sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE, n INT DEFAULT 1)"] });
    other.engine.post({ type: "share-entries", isOn: true });
    const request = packRequests([other.request({ ...insert("theirs"), forwardId: 5n })]);
    other.engine.post({ type: "run-group", jobId: 1, term: term(1), requests: request.packed });
    const { entries } = await other.engine.next("logged", "want-spare");
    const message = { type: "append-entries", jobId: 3, truncateFrom: null, images: [] } as const;
    const from = entries.first;
    await during(() => {
      expect(inline.append({ ...message, from: logIndex(from + 1), bytes: entries.bytes })).toBe(false);
      expect(inline.append({ ...message, from, bytes: new Uint8Array(200) })).toBe(false);
      expect(inline.append({ ...message, truncateFrom: from, from, bytes: entries.bytes })).toBe(false);
      expect(inline.append({ ...message, from, bytes: entries.bytes })).toBe(true);
      expect(output).toEqual([]);
    });
    expect(output).toEqual([expect.objectContaining({ type: "appended", jobId: 3, lastIndex: from, lastTerm: 1 })]);
    expect(await rows()).toContain("[[1,1,1]]");
  });

  test("a follower's main thread declines to append entries that are small on the wire but large in the log", async () => {
    const other = await SmallNode.startInMemory(8 << 20);
    const many = `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 5000)
      INSERT INTO t(name) SELECT printf('%040d', i) FROM c`;
    node.remove();
    await start(8 << 20);
    await node.execute({ sql: [many] });
    await other.execute({ sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT UNIQUE, n INT DEFAULT 1)"] });
    await other.execute({ sql: [many] });
    other.engine.post({ type: "share-entries", isOn: true });
    const request = packRequests([other.request({ sql: ["UPDATE t SET n = 0 WHERE id % 50 = 0"] })]);
    other.engine.post({ type: "run-group", jobId: 1, term: term(1), requests: request.packed });
    const { entries } = await other.engine.next("logged", "want-spare");
    expect(entries.bytes.length).toBeLessThan(16 * 1024);
    expect(entries.sizes[0]).toBeGreaterThan(128 * 1024);
    const message = { type: "append-entries", jobId: 3, truncateFrom: null, images: [] } as const;
    await during(() => expect(inline.append({ ...message, from: entries.first, bytes: entries.bytes })).toBe(false));
  });
});
