import { expect, test } from "vitest";
import { databaseIdentity } from "../../../../src/core/base/mod.ts";
import {
  type CopyScope,
  decideScope,
  hasLeftovers,
  isMarkedMisfit,
  markMisfit,
  readScope,
  recordScope,
  type ScopeDecision,
} from "../../../../src/core/cluster/copy/copy-scope.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

const all: CopyScope = { type: "all-databases" };
const one = (identity: number): CopyScope => ({ type: "one-database", database: databaseIdentity(identity) });
const unknown: CopyScope = { type: "one-database", database: null };

test.each<[string, CopyScope, number | null, boolean, ScopeDecision]>([
  ["all databases, as before", all, null, true, "follow"],
  ["one database, in a new directory", all, 7, false, "record"],
  ["one database, in a directory with all", all, 7, true, "refuse"],
  ["the same database", one(7), 7, true, "follow"],
  ["another database", one(7), 8, true, "refuse"],
  ["another database, before the first copy is complete", one(7), 8, false, "refuse"],
  ["all databases, in a directory with one", one(7), null, true, "refuse"],
  ["one database, with a damaged record", unknown, 7, true, "refuse"],
  ["all databases, with a damaged record", unknown, null, true, "refuse"],
])("a token for %s", (_, held, identity, hasData, expected) => {
  const granted = identity === null ? null : databaseIdentity(identity);
  expect(decideScope({ held, granted, hasData: () => hasData })).toBe(expected);
});

function directoryWith(...names: readonly string[]): FaultyFiles {
  const files = new FaultyFiles();
  for (const dir of [
    "data",
    "data/raft",
    "data/log",
    "data/outbox",
    "data/damaged",
    "data/damaged/log",
    "data/damaged-1",
  ])
    files.makeDir(dir);
  for (const name of names) files.put(`data/${name}`, new Uint8Array(8));
  return files;
}

test("the record keeps any identity, and a damaged one still tells that there is only one database", () => {
  const files = directoryWith();
  expect(readScope(files, "data")).toBeNull();
  for (const identity of [2 ** 47, -(2 ** 47)]) {
    recordScope(files, "data", databaseIdentity(identity));
    expect(readScope(files, "data")).toEqual(one(identity));
  }
  expect(readScope(directoryWith("raft/scope"), "data")).toEqual(unknown);
});

test.each([
  ["fetch.tmp", true],
  ["replaced.sqlite", true],
  ["image-1.sqlite", true],
  ["damaged-1/db.sqlite", true],
  ["outbox/1.log", false],
  ["hard-state", false],
])("whether %s may have pages: %s", (name, expected) => {
  expect(hasLeftovers(directoryWith(name), "data")).toBe(expected);
});

test("the mark of a misfit can be set and removed repeatedly", () => {
  const files = directoryWith();
  for (const isMisfit of [false, true, true, false]) {
    markMisfit(files, "data", isMisfit);
    expect(isMarkedMisfit(files, "data")).toBe(isMisfit);
  }
});
