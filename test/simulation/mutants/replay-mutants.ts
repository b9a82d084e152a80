import type { Overrides } from "../swarm.ts";
import { alone, type Mutant } from "./mutant.ts";

const executor = "src/core/sql/executor";
const rowIds = "src/core/sql/sqlite/reserved-row-ids.ts";
const favoring = (...favors: string[]): Overrides => ({ ...alone, uses: ["interactive workloads"], favors });

/** Bugs in the replay of transactions, in reserved row IDs, and in the pool of session connections. */
export const replayMutants: readonly Mutant[] = [
  {
    name: "replay-compares-nothing",
    about: "a transaction commits although its statements have other results now",
    file: `${executor}/transaction-record.ts`,
    from: "tape.record.hash === original.hash",
    to: "true",
    where: favoring("doctor leaves"),
    seedsMax: 20,
  },
  {
    name: "record-omits-failed",
    about: "a transaction commits although it has acted on an error that no longer occurs",
    file: `${executor}/session-scope.ts`,
    from: "super.failed(error);",
    to: "super.failed(error); this.#record?.statements.pop();",
    where: favoring("doctor leaves"),
    seedsMax: 30,
  },
  {
    name: "record-omits-undone",
    about: "results that a client saw before a ROLLBACK TO are not validated",
    file: `${executor}/session-scope.ts`,
    from: "const tape = record && new Tape(",
    to: `if (decoder.decode(sql).startsWith("ROLLBACK TO"))
      record?.statements.splice(record.statements.findLastIndex((one) => decoder.decode(one.sql).startsWith("SAVEPOINT")) + 1);
      const tape = record && new Tape(`,
    where: favoring("doctor leaves"),
    seedsMax: 30,
  },
  {
    name: "replay-without-tape",
    about: "the writer draws new times and random values, so a transaction that returns one never commits",
    file: `${executor}/transaction-record.ts`,
    from: "new Tape(connection, null, original)",
    to: 'new Tape(connection, null, snapshot === "same" ? original : { ...original, drawn: [] })',
    where: favoring(),
    seedsMax: 10,
  },
  {
    name: "parallel-reserves-nothing",
    about: "any two parallel transactions that insert into the same table conflict",
    file: `${executor}/session-scope.ts`,
    from: 'const reserves = this.mode === "parallel" && !this.isAutocommit;',
    to: "const reserves = false;",
    where: favoring(),
    seedsMax: 10,
  },
  {
    name: "taken-id-overlooked",
    about: "INSERT OR REPLACE destroys the row that a trigger has inserted under its reserved ID",
    file: rowIds,
    from: "id > largest || (isOwn",
    to: "isOwn || id > largest || (isOwn",
    where: favoring("sale with items"),
    seedsMax: 40,
  },
  {
    name: "deleted-id-overlooked",
    about: "a table with AUTOINCREMENT uses the ID of a deleted row again",
    file: rowIds,
    from: "isOwn && id > (voided ?? id)",
    to: "isOwn",
    where: favoring("sale with items"),
    seedsMax: 40,
  },
  {
    name: "order-never-fixed",
    about: "a reserved ID commits below a row that another write has taken for the newest",
    file: rowIds,
    from: "if (!this.#hasWritten) return;",
    to: "if (!this.#hasWritten || number >= 0) return;",
    where: favoring("ledger round"),
    seedsMax: 40,
  },
  {
    name: "late-effects-unchecked",
    about: "a transaction stores values that come from rows with newer IDs than its own",
    file: `${executor}/transaction-record.ts`,
    from: "tape.record.effects !== original.effects",
    to: "false",
    where: favoring("ledger round"),
    seedsMax: 40,
  },
  {
    name: "failed-write-forgotten",
    about: "a COMMIT drops the rows that a trigger has inserted before it failed",
    file: `${executor}/session-scope.ts`,
    from: "one.isFailedWrite",
    to: "one.isLate",
    where: favoring("ledger round"),
    seedsMax: 40,
  },
  {
    name: "failed-replay-stays",
    about: "the writes of a refused transaction are committed with the rest of its group",
    file: `${executor}/statement-runner.ts`,
    from: 'context.runWithoutLimit("ROLLBACK TO quolite_replay").ok',
    to: "true",
    where: { ...favoring("sale with items"), opensOften: true },
    seedsMax: 40,
  },
  {
    name: "connection-kept-after-ddl",
    about: "a session inherits a schema that an earlier session has left on its connection",
    file: `${executor}/hrana-session.ts`,
    from: " && !this.#scope.isAltered",
    to: "",
    where: favoring("view redefined"),
    seedsMax: 30,
  },
  {
    name: "move-skips-replay",
    about: "a session loses its earlier writes when it moves to a reader thread",
    file: `${executor}/session-scope.ts`,
    from: 'replay(this.context, record, "same") === null;',
    to: "true;",
    where: { ...favoring("sale with items"), opensOften: true },
    seedsMax: 20,
  },
];
