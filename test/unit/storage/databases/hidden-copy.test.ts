import { expect, onTestFinished, test } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import { CommitPieces } from "../../../../src/core/requests/local/commit-pieces.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { DatabaseRows, pagesOf } from "../../../../src/core/storage/databases/mod.ts";
import { pageHash } from "../../../../src/core/storage/pages/mod.ts";
import type { NamedPiece } from "../../../../src/core/storage/work/mod.ts";
import { resultText, sqlite, writerParts } from "../writer/group-fixture.ts";
import { DatabasesEngine, fill } from "./databases-fixture.ts";

const key = 7;
const state = "SELECT count(*), sum(v GLOB 'y*'), (SELECT * FROM pragma_integrity_check) FROM t";
const [before, after] = [[[20, 0, "ok"]], [[40, 40, "ok"]]];

function readPages(engine: DatabasesEngine, name: string) {
  engine.connection.run("BEGIN");
  const stored = present(pagesOf(new DatabaseRows(engine.connection), name), "the database exists");
  const pages = new Uint8Array(stored.pageCount * 4096);
  stored.readPages(1, pages);
  engine.connection.run("COMMIT");
  const pgnos = Uint32Array.from({ length: stored.pageCount }, (_, at) => at + 1);
  return { identity: stored.identity, pageCount: stored.pageCount, pages, pgnos };
}

/** Creates the database `a`, and a transaction that reads and replaces all its rows. */
async function prepare() {
  const engine = new DatabasesEngine(await sqlite());
  onTestFinished(() => engine.close());
  engine.create("a");
  engine.in("a", "CREATE TABLE t(v)", "CREATE TABLE other AS SELECT 0 AS n", fill(20));
  engine.command({ type: "create", name: "draft", from: "a" });
  engine.in("draft", "DELETE FROM t", fill(40, "y"));
  const [old, next] = [readPages(engine, "a"), readPages(engine, "draft")];
  engine.command({ type: "drop", name: "draft" });
  engine.sweepAll();
  engine.sweepAll();
  const read = old.pgnos.slice(1);
  const hashOf = (pgno: number) =>
    pageHash(writerParts.hasher, pgno, old.pages.subarray((pgno - 1) * 4096, pgno * 4096));
  const hashes = BigUint64Array.from(read, hashOf);
  const changes = {
    ...next,
    name: "a",
    identity: old.identity,
    firstPage: old.pages.slice(0, 4096),
    file: null,
    read,
    hashes,
  };
  const pieces = new CommitPieces({ type: "transaction", databases: [changes], rows: null }, changes, 8192);
  const take = (body: NamedPiece): boolean => {
    const request = {
      ...engine.request({ sql: "", options: { database: "a" } }),
      kind: kinds.commit,
      body,
    } as const;
    return engine.runRequests([request]).map(resultText).join() === "{}";
  };
  /** Returns whether all pieces in this range were taken. */
  const send = (from: number, through: number): boolean =>
    Array.from({ length: through - from + 1 }, (_, at) => pieces.at(from + at, key)).every(take);
  return { engine, send, last: pieces.count };
}

test("a commit in pieces is invisible until its last piece, and is merged without an erasure", async () => {
  const { engine, send, last } = await prepare();
  for (let place = 0; place < last; place++) {
    expect(send(place, place)).toBe(true);
    engine.command({ type: "sweep", loads: [key] });
    expect(engine.values("a", state)).toEqual(before);
  }
  expect(send(last, last)).toBe(true);
  expect(engine.values("a", state)).toEqual(after);
  expect(engine.command({ type: "sweep" })).toBe('{"needsSweep":false}');
  expect([engine.values("a", state), engine.count("sqlite_databases"), engine.count("sqlite_sweeps")]).toEqual([
    after,
    1,
    0,
  ]);
});

/** Sweeps to the end, and returns whether the nodes have to erase their files. */
function needsErasure(engine: DatabasesEngine): boolean {
  while (engine.command({ type: "sweep" }).includes('"needsSweep":true'));
  return engine.count("sqlite_sweeps WHERE id = 0") === 1;
}

/** Like `prepare`, but `a` shares a base with a template, and neither reads the base's pages of `t` any more. */
async function prepareCopy() {
  const prepared = await prepare();
  const { engine } = prepared;
  engine.command({ type: "create", name: "template", from: "a" });
  for (const name of ["template", "a"]) engine.in(name, "UPDATE t SET v = 'z' || substr(v, 2)");
  engine.in("a", "UPDATE t SET v = 'x' || substr(v, 2)");
  return prepared;
}

test.for(["finished", "abandoned"])("a copy's %s commit in pieces needs no erasure, but a drop does", async (end) => {
  const { engine, send, last } = await prepareCopy();
  expect([send(0, end === "finished" ? last : 2), needsErasure(engine)]).toEqual([true, false]);
  expect([engine.values("a", state), engine.count("sqlite_databases")]).toEqual([
    end === "finished" ? after : before,
    3,
  ]);
  engine.command({ type: "drop", name: "template" });
  expect([needsErasure(engine), engine.count("sqlite_databases")]).toEqual([true, 1]);
});

test.for([
  ["a drop", { type: "drop", name: "other" }],
  ["an erasure", { type: "erase" }],
] as const)("%s before the merge of a commit in pieces still removes the unread pages", async ([, command]) => {
  const { engine, send, last } = await prepareCopy();
  send(0, 2);
  engine.command({ type: "create", name: "other", from: "a" }, { type: "create", name: "stays", from: "a" });
  send(3, last);
  for (const name of ["other", "stays"]) engine.in(name, "UPDATE t SET v = 'z' || substr(v, 2)");
  engine.command(command);
  const oldRows = () => engine.count(`sqlite_pages WHERE instr(data, CAST('${"x".repeat(1000)}17' AS BLOB))`);
  expect([oldRows(), needsErasure(engine), oldRows()]).toEqual([2, true, 0]);
});

test("a copy that is made between two pieces keeps the old rows, and new limits are kept", async () => {
  const { engine, send, last } = await prepare();
  send(0, 2);
  engine.command(
    { type: "create", name: "copy", from: "a" },
    { type: "change", name: "a", limits: { timeoutMs: 999 } },
  );
  expect(send(3, last)).toBe(true);
  engine.sweepAll();
  expect([engine.values("a", state), engine.values("copy", state)]).toEqual([after, before]);
  expect(engine.count("sqlite_databases WHERE name = 'a' AND settings ->> 'timeoutMs' = 999")).toBe(1);
});

const write = (engine: DatabasesEngine) => engine.in("a", "UPDATE other SET n = 1");
const interruptions: Record<string, (engine: DatabasesEngine) => unknown> = {
  "a write": write,
  "a write to page 1 only": (engine) => engine.in("a", "PRAGMA user_version = 3"),
  "a write and a copy": (engine) => [write(engine), engine.command({ type: "create", name: "copy", from: "a" })],
  "a new leader's sweep": (engine) => engine.sweepAll(),
  "a new database of the same name": (engine) =>
    engine.command({ type: "change", name: "a", newName: "away" }, { type: "create", name: "a", from: "away" }),
};

test.for(Object.entries(interruptions))("the last piece is refused after %s", async ([, interrupt]) => {
  const { engine, send, last } = await prepare();
  expect(send(0, last - 1)).toBe(true);
  interrupt(engine);
  expect(send(last, last)).toBe(false);
  engine.sweepAll();
  expect([engine.values("a", state), engine.count("sqlite_sweeps WHERE id")]).toEqual([before, 0]);
  expect(
    engine.count(
      "sqlite_databases AS one WHERE name IS NULL AND id NOT IN (SELECT base FROM sqlite_databases WHERE base)",
    ),
  ).toBe(0);
});

test("a piece is refused if an earlier one is missing, or if a page was changed before the first", async () => {
  const skipping = await prepare();
  expect([skipping.send(0, 1), skipping.send(3, 3)]).toEqual([true, false]);
  const { engine, send, last } = await prepare();
  write(engine);
  expect(send(0, last)).toBe(false);
  expect(engine.values("a", "SELECT n FROM other")).toEqual([[1]]);
});

test("a drop between two pieces frees the hidden copy too, even while its key is in use", async () => {
  const { engine, send } = await prepare();
  send(0, 2);
  engine.command({ type: "drop", name: "a" }, { type: "sweep", loads: [key] });
  expect([engine.count("sqlite_pages"), engine.count("sqlite_databases"), send(3, 3)]).toEqual([0, 0, false]);
});
