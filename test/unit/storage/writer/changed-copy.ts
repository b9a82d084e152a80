import type { SqlConnection, SqlStatement } from "../../../../src/core/sql/sqlite/mod.ts";
import { quotedName } from "../../../../src/core/sql/words/mod.ts";
import { type ChangedTable, type RowChange, RowDecoder, type RowValue } from "../../../../src/core/storage/rows/mod.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
/** Triggers are skipped, because they would change rows a second time. */
const trigger = /^(?:CREATE|DROP)\s+TRIGGER\b/i;

/** A database without triggers and foreign keys that changes only by what was recorded elsewhere. */
export class ChangedCopy {
  readonly #connection: SqlConnection;
  /** Names of the columns that can be set. */
  readonly #settable = new Map<ChangedTable, ReadonlySet<string>>();

  constructor(connection: SqlConnection) {
    this.#connection = connection;
  }

  /** Applies one database's changes of an entry in their order. Throws if one of them is impossible. */
  apply(section: Uint8Array, database: string | null = null): void {
    const changes = new RowDecoder(section);
    this.#settable.clear();
    for (let change = changes.next(); change !== null; change = changes.next()) {
      if (changes.database !== database) continue;
      if ("table" in change) this.#applyRow(change);
      else if (change.type === "sql") this.#applySql(decoder.decode(change.text));
    }
    if (changes.fault !== null) throw new Error(changes.fault);
  }

  #applySql(sql: string): void {
    if (trigger.test(sql)) return;
    const ran = this.#connection.run(sql);
    if (!ran.ok) throw new Error(`${sql}: ${ran.error.message}`);
  }

  #applyRow({ type, table, oldRowId, newRowId, before, after }: RowChange): void {
    if (table.isInternal) return;
    const columns = table.columns.filter(({ isVirtual }) => !isVirtual);
    const cells = (values: readonly RowValue[] | null): Cell[] =>
      columns.map(({ name }, at) => ({ name, value: values?.[at] ?? { type: "null" } }));
    const rowId = (value: number | bigint): Cell[] =>
      table.hasRowIds ? [{ name: "rowid", value: { type: "integer", value } }] : [];
    const settable = this.#settableOf(table);
    const set = [...rowId(newRowId), ...cells(after).filter(({ name }) => settable.has(name))];
    const keys = table.columns.filter(({ keyPosition }) => keyPosition > 0).map(({ name }) => name);
    const old = table.hasRowIds ? rowId(oldRowId) : cells(before).filter(({ name }) => keys.includes(name));
    const name = quotedName(table.name);
    const list = (some: readonly Cell[], join: string, end = ""): string =>
      some.map((cell) => `${cell.name === "rowid" ? "rowid" : quotedName(cell.name)}${end}`).join(join);
    const marks = set.map(() => "?").join();
    if (type === "insert") this.#change(`INSERT INTO ${name}(${list(set, ",")}) VALUES(${marks})`, set);
    else if (type === "delete") this.#change(`DELETE FROM ${name} WHERE ${list(old, " AND ", " IS ?")}`, old);
    else
      this.#change(`UPDATE ${name} SET ${list(set, ",", "=?")} WHERE ${list(old, " AND ", " IS ?")}`, [...set, ...old]);
  }

  /** Runs a statement that must change one row. */
  #change(sql: string, cells: readonly Cell[]): void {
    const prepared = this.#connection.prepare(encoder.encode(sql), 0);
    const statement = prepared.ok ? prepared.value.statement : null;
    if (statement === null) throw new Error(`${sql}: ${prepared.ok ? "nothing" : prepared.error.message}`);
    for (const [at, { value }] of cells.entries()) bind(statement, at + 1, value);
    const step = statement.step();
    statement.release();
    if (step !== "done") throw new Error(`${sql}: ${JSON.stringify(step)}`);
    const { changes } = this.#connection.counters();
    if (changes !== 1) throw new Error(`${sql}: ${changes} rows`);
  }

  #settableOf(table: ChangedTable): ReadonlySet<string> {
    const known = this.#settable.get(table);
    if (known !== undefined) return known;
    const names = new Set<string>();
    const sql = `SELECT name FROM pragma_table_xinfo('${table.name.replaceAll("'", "''")}') WHERE hidden = 0`;
    this.#connection.read(sql, (row) => names.add(decoder.decode(row.columnBytes(0))));
    this.#settable.set(table, names);
    return names;
  }
}

/** Returns the row IDs and values of all tables, except SQLite's internal tables and shadow tables. */
export function rowsOf(connection: SqlConnection): readonly string[] {
  const texts = (sql: string): string[] => {
    const found: string[] = [];
    const read = connection.read(sql, (row) => found.push(decoder.decode(row.columnBytes(0))));
    if (!read.ok) throw new Error(`${sql}: ${read.error.message}`);
    return found;
  };
  const names = texts(
    "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'table' AND name NOT LIKE 'sqlite_%' ORDER BY name",
  );
  return names.flatMap((name) => {
    const columns = texts(`SELECT name FROM pragma_table_xinfo('${name}')`).map(quotedName);
    const hasRowIds = texts(`SELECT wr FROM pragma_table_list('${name}')`)[0] === "0";
    const values = [...(hasRowIds ? ["rowid"] : []), ...columns].map((column) => `quote(${column})`);
    return texts(`SELECT ${values.join(" || ' ' || ")} AS row FROM ${quotedName(name)} ORDER BY row`).map(
      (row) => `${name}: ${row}`,
    );
  });
}

interface Cell {
  readonly name: string;
  readonly value: RowValue;
}

function bind(statement: SqlStatement, at: number, value: RowValue): void {
  switch (value.type) {
    case "integer":
      statement.bindInteger(at, value.value);
      break;
    case "real":
      statement.bindReal(at, value.value);
      break;
    case "text":
      statement.bindText(at, value.bytes);
      break;
    case "blob":
      statement.bindBlob(at, value.bytes);
      break;
    case "null":
      statement.bindNull(at);
      break;
  }
}
