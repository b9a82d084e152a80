import { expect, test } from "vitest";
import { requestId } from "../../../../src/core/base/mod.ts";
import { parseBody } from "../../../../src/core/sql/request/mod.ts";
import { ResultPacker } from "../../../../src/core/storage/work/mod.ts";
import { cannotCollect, liveBytes, watchCollections } from "../../../support/collected.ts";
import { firstInCi } from "../../../support/variants.ts";
import { startSqlite, TestDatabase } from "./database.ts";

const sqlite = await startSqlite();
/** More statements than the parser keeps in memory. */
const count = 70_000;
const texts = (): readonly string[] => Array.from({ length: count }, (_, at) => `INSERT INTO t VALUES(${at % 500})`);
const bodies = {
  json: () => texts(),
  pipeline: () => ({
    requests: [
      { type: "batch", batch: { steps: texts().map((sql) => ({ stmt: { sql, args: [] }, condition: null })) } },
    ],
  }),
};

const bodyIn = (format: keyof typeof bodies): Uint8Array => new TextEncoder().encode(JSON.stringify(bodies[format]()));

test.skipIf(cannotCollect).each(firstInCi(["pipeline", "json"] as const))(
  "running a long %s body retains no memory per statement, and doesn't copy the response",
  async (format) => {
    const database = new TestDatabase(sqlite);
    database.execute(["CREATE TABLE t(a)"]);
    const body = bodyIn(format);
    // Until then the stack holds the body's objects.
    await new Promise(setImmediate);
    const beforeBytes = liveBytes();
    let [collections, grownBytes] = [0, 0];
    // The last collection comes near the end of the statements.
    watchCollections().mockImplementation(() => {
      collections++;
      grownBytes = liveBytes() - beforeBytes;
    });
    const parsed = parseBody(format, body, { parseBytesMax: 2 ** 30 });
    if (!parsed.ok) throw new Error(parsed.error);
    database.writer.run("BEGIN");
    const outcome = database.run("execute", parsed.value, {}, "group");
    database.close();
    if (outcome.type !== "done" || outcome.result.type !== "json") throw new Error("no answer");
    const answer = outcome.result.body;
    expect(collections).toBeGreaterThanOrEqual(8);
    expect(grownBytes).toBeGreaterThan(answer.length / 2);
    expect(answer.buffer.byteLength).toBeLessThan(2 * answer.length);
    // Compiled code takes a part of this. A parsed form of each statement would take 10 MB.
    expect(grownBytes - answer.buffer.byteLength).toBeLessThan(4 * 1024 * 1024);

    const packer = new ResultPacker();
    packer.add(requestId(1), { ...outcome.result, statements: count });
    expect(packer.take().bytes.buffer === answer.buffer).toBe(true);
  },
);

test.skipIf(cannotCollect)("the errors of a libSQL batch retain no memory after the response", async () => {
  const database = new TestDatabase(sqlite);
  const run = (steps: number): void => {
    const batch = { steps: Array(steps).fill({ stmt: { sql: "x" } }) };
    const body = new TextEncoder().encode(JSON.stringify({ requests: [{ type: "batch", batch }] }));
    const parsed = parseBody("pipeline", body, { parseBytesMax: 2 ** 30 });
    if (!parsed.ok) throw new Error(parsed.error);
    expect(database.run("execute", parsed.value, {}, "alone").type).toBe("done");
  };
  run(100);
  const beforeBytes = liveBytes();
  run(20_000);
  await new Promise(setImmediate);
  expect(liveBytes() - beforeBytes).toBeLessThan(2 * 1024 * 1024);
  database.close();
});
