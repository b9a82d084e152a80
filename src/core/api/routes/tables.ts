import { quotedText } from "../../sql/dump/mod.ts";
import { ownerFinder } from "../../sql/sqlite/mod.ts";
import { quotedName } from "../../sql/words/mod.ts";
import { type ApiHandler, ownQuery, type OwnRow as Row, refuse, send, textError } from "../http/mod.ts";

/** Limit for counting the rows or the bytes of one table. */
const countMsMax = 250;
/** No count begins after this time. */
const countsMsMax = 2_000;
/** Least size of a row with its pointer. It limits the estimate if row IDs have gaps. */
const rowBytesLeast = 6;

/** Lists names and types, and the definitions of virtual tables. */
const listSql = `SELECT name, list.type, iif(list.type = 'virtual', sql, NULL) FROM pragma_table_list AS list JOIN sqlite_schema USING (name)
  WHERE schema = 'main' AND sqlite_schema.type <> 'trigger' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name COLLATE NOCASE`;

/** `/db/tables`: tables and views with their numbers of rows, and with `bytes` their sizes. */
export const tables: ApiHandler = async (c) => {
  const { parameters, config, target, caller } = c.var;
  const listed = await ownQuery(listSql, 0, c.var);
  if ("type" in listed) {
    if (listed.type === "error") return send(c, textError(503, listed.message));
    return refuse(c, listed, { status: 503, message: "store not open" });
  }
  const asked = new Set(parameters.tables.map((name) => name.toLowerCase()));
  const withBytes = new URLSearchParams(target.rawQuery ?? "").has("bytes");
  const endMs = config.clock.monotonicMs() + countsMsMax;
  const numberOf = async (sql: string): Promise<Row[number]> => {
    const rows = caller.isClosed() ? [] : await ownQuery(sql, countMsMax, c.var);
    return "type" in rows ? null : (rows[0]?.[0] ?? null);
  };
  const inTime = async (sql: string): Promise<Row[number]> =>
    config.clock.monotonicMs() < endMs ? numberOf(sql) : null;
  const reports: object[] = [];
  for (const { name, type, inner } of tablesOf(listed)) {
    if (asked.size > 0 && !asked.has(name.toLowerCase())) continue;
    const count = await inTime(`SELECT count(*) FROM ${quotedName(name)}`);
    let rows = count;
    if (type === "table") for (const sql of estimates(name)) rows ??= await numberOf(sql);
    const bytes = withBytes && type !== "view" ? await inTime(bytesSql([name, ...inner])) : null;
    reports.push({ name, type, rows, rows_exact: count !== null, bytes });
  }
  return c.body(JSON.stringify({ tables: reports }, null, parameters.pretty ? 4 : 0));
};

/** Returns the user's tables, each with its inner ones. SQLite takes some tables of users for inner ones, by their names alone. */
function tablesOf(listed: readonly Row[]): readonly { name: string; type: Row[number]; inner: readonly string[] }[] {
  const suspects = listed.flatMap(([name, type]) => (type === "shadow" ? [String(name)] : []));
  const virtual = listed.flatMap(([name, type, sql]) =>
    type === "virtual" ? [{ name: String(name), sql: String(sql) }] : [],
  );
  const ownerOf = ownerFinder({ isShadowName: () => true }, virtual);
  const byOwner = Map.groupBy(suspects, (name) => ownerOf(name)?.name);
  const all = listed.map(([given, type]) => {
    const name = String(given);
    return { name, type: type === "shadow" ? "table" : (type ?? null), inner: byOwner.get(name) ?? [] };
  });
  const hidden = new Set(all.flatMap(({ inner }) => inner));
  return all.filter(({ name }) => !hidden.has(name));
}

/** Returns queries that estimate the rows: by the range of row IDs, and by the last `ANALYZE`. Either may fail. */
const estimates = (name: string): readonly string[] => [
  `SELECT span FROM (SELECT (SELECT max(_rowid_) FROM ${quotedName(name)}) - (SELECT min(_rowid_) FROM ${quotedName(name)}) + 1 AS span),
    pragma_page_count, pragma_page_size WHERE span <= page_count * page_size / ${rowBytesLeast}`,
  `SELECT max(CAST(stat AS INTEGER)) FROM sqlite_stat1 WHERE tbl = ${quotedText(name)}`,
];

/** Returns a query for the bytes of tables with their indexes. */
const bytesSql = (names: readonly string[]): string =>
  `SELECT sum((SELECT pgsize FROM dbstat('main', 1) WHERE dbstat.name = part.name)) FROM sqlite_schema AS part
    WHERE tbl_name IN (${names.map(quotedText).join(", ")})`;
