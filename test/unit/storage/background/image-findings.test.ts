import { expect, test } from "vitest";
import { findMissingParts } from "../../../../src/core/storage/background/image-findings.ts";
import { database, startSqlite } from "../../sql/sqlite/sqlite-fixture.ts";

test("views that take long to prepare don't use up the time limit of a load", async () => {
  const doubled = (at: number) => `CREATE VIEW v${at + 1} AS SELECT a FROM v${at} UNION ALL SELECT a FROM v${at}`;
  const views = ["CREATE VIEW v0 AS SELECT 1 AS a", ...Array.from({ length: 20 }, (_, at) => doubled(at))];
  const { writer } = database(await startSqlite(), views.join(";"));
  let checks = 0;
  const limit = { stopReason: () => (++checks > 4000 ? ("timeout" as const) : null) };
  writer.setInterrupt(() => limit.stopReason() !== null);
  expect(findMissingParts(writer, limit)).toEqual({ isEmpty: true, warnings: [] });
  expect(limit.stopReason()).toBeNull();
});
