import { expect, test } from "vitest";
import { Tape } from "../../../../src/core/sql/executor/transaction-record.ts";
import { database, rows, startSqlite, utf8 } from "./sqlite-fixture.ts";

test.each([0, null])(
  "recording a transaction for replay doesn't override a user-defined random() (parameter count: %s)",
  async (parameters) => {
    const functions = [{ name: "RANDOM", parameters, isDeterministic: false, call: () => 0.5 }];
    const { writer } = database(await startSqlite({ functions }), "CREATE TABLE t(a)");
    expect(rows(writer, "SELECT random()")).toEqual([[0.5]]);
    const prepared = writer.prepare(utf8("SELECT 1"), 0, new Tape(writer, null));
    if (prepared.ok) prepared.value.statement?.release();
    expect(rows(writer, "SELECT random() AS again")).toEqual([[0.5]]);
  },
);
