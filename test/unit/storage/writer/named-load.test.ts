import { afterAll, expect, test } from "vitest";
import { fill } from "../databases/databases-fixture.ts";
import { SmallNode } from "../workers/small-node.ts";
import { resultText } from "./group-fixture.ts";

const node = await SmallNode.startInMemory(16 * 1024 * 1024);
const reader = await node.reader();
afterAll(() => node.stop());

async function values(database: string | null, sql: string): Promise<unknown> {
  const [result] = await node.execute({
    endpoint: "request",
    sql: [sql],
    options: database === null ? {} : { database },
  });
  return JSON.parse(result === undefined ? "" : resultText(result)).results[0].values;
}

test("a load into a named database is invisible until its last chunk, and the cleanup frees only abandoned loads", async () => {
  await node.command({ type: "create", name: "source" }, { type: "create", name: "target" });
  await node.execute({ sql: ["CREATE TABLE t(v)", fill(100)], options: { database: "source" } });
  const bytes = await node.backup(reader, { database: "source", format: "delete" });
  if (typeof bytes === "string") throw new Error(bytes);
  const handle = node.files.open(`${node.dir}/file`, "create");
  handle.writeAt(bytes, 0);
  handle.close();
  await node.command({ type: "drop", name: "source" });
  const pageCount = bytes.length / 4096;
  const [settings] = (await values(null, "SELECT settings FROM sqlite_databases WHERE name = 'target'")) as [[string]];
  const { identity } = JSON.parse(settings[0]);
  const piece = async (key: number, from: number, through: number): Promise<string> => {
    const load = {
      type: "load",
      name: "target",
      identity,
      file: "file",
      pageSize: 4096,
      pageCount,
      key,
      from,
      through,
    } as const;
    const result = await node.commit(load, { database: "target" });
    return result === undefined ? "" : resultText(result);
  };
  expect([await piece(7, 1, 10), await piece(8, 1, 10)]).toEqual(["{}", "{}"]);
  const swept = await node.command({ type: "sweep", loads: [7] });
  expect(swept.map(resultText)).toEqual([`{"needsSweep":false,"needsErasure":true}`]);
  expect(await values(null, "SELECT count(*) FROM sqlite_pages")).toEqual([[11]]);
  expect(await piece(8, 11, pageCount)).toContain("interrupted this load");
  expect(await piece(7, 12, pageCount)).toContain("interrupted this load");
  expect(await values("target", "SELECT count(*) FROM sqlite_schema")).toEqual([[0]]);
  await node.command({ type: "create", name: "copy", from: "target" });
  expect(await piece(7, 11, pageCount)).toBe("{}");
  await node.command({ type: "drop", name: "copy" }, { type: "sweep" });
  expect(await values("target", "SELECT count(*), (SELECT * FROM pragma_integrity_check) FROM t")).toEqual([
    [100, "ok"],
  ]);
  await node.command({ type: "change", name: "target", newName: "away" }, { type: "create", name: "target" });
  expect(await piece(9, 1, pageCount)).toBe("404 no such database: target");
  await node.command({ type: "drop", name: "target" });
  const left =
    "SELECT count(*), (SELECT count(*) FROM sqlite_databases), (SELECT count(*) FROM sqlite_sweeps WHERE id) FROM sqlite_pages";
  expect(await values(null, left)).toEqual([[pageCount, 1, 0]]);
});
