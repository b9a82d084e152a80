/** The list of named databases, and the orders that change it. */
import { unreachable } from "../../base/mod.ts";
import {
  type ClientOrder,
  type DatabaseOrder,
  type DatabaseOrderReply,
  noSuchDatabase,
} from "../../sql/request/mod.ts";
import type { RunResult } from "../../sql/results/mod.ts";
import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import { type DatabaseRows, rowOf, rowsOf, unusable } from "./database-rows.ts";
import { beginAnnouncement, endAnnouncement, erasureState, requestErasure, scrub } from "./erasure.ts";
import { abandonLoads, freeAtOnce, handOver, layersMax, markForSweep, nextMarked, removeName, sweep } from "./sweep.ts";
import type { FirstPages } from "./unused-bytes.ts";

/**
 * These tables never change: SQLite refuses ALTER for names with `sqlite_`, and `settings` (JSON) takes what comes later. That
 * prefix keeps users' tables out of the way, and ours out of dumps.
 *
 * An entry with a name is a database. One without is dropped, or the `base` of others: they read from it the pages that they lack.
 * A number is used again only after all rows with it are gone. The second UNIQUE finds the entries of a base.
 */
const tables = `
  CREATE TABLE sqlite_databases(id INTEGER PRIMARY KEY, name TEXT UNIQUE, base INTEGER, settings TEXT, UNIQUE(base, id));
  CREATE TABLE sqlite_pages(id INTEGER PRIMARY KEY, data BLOB NOT NULL);
  CREATE TABLE sqlite_sweeps(id INTEGER PRIMARY KEY, pgno INTEGER NOT NULL)`;
const hasTablesSql = "SELECT count(*) FROM pragma_table_info('sqlite_pages', 'main')";

/** Page size of a new database: SQLite's default, and that of a new first database. */
const pageSize = 4096;
/**
 * Bytes that SQLite leaves unused at the end of each page of a new database. A row of up to 4061 bytes lies within one page of the
 * first database, and a longer one takes two. With 8 bytes for the record and the packing, 43 would do; 48 keeps pages aligned.
 */
const reservedBytes = 48;
/** Size of the first database beyond which VACUUM is refused while it holds named ones. It would rewrite them all. */
const vacuumBytesMax = 1024 ** 3;

const encoder = new TextEncoder();
const exists = (name: string): RunResult => ({ type: "text", status: 409, message: `database ${name} exists` });
/** Returns SQL for `settings` with changes of limits, as JSON. */
const patched = (settings: string, changes: string): string =>
  `nullif(json_patch(iif(json_valid(${settings}), ${settings}, '{}'), ${changes}), '{}')`;
/** Gives an entry a new `DatabaseIdentity` with this sign. */
const identify = (rows: DatabaseRows, id: number, sign: 1 | -1): void => {
  const identity = `json_object('identity', ?2 * ((random() & ${2 ** 47 - 1}) + 1))`;
  rows.run(`UPDATE sqlite_databases SET settings = ${patched("settings", identity)} WHERE id = ?1`, id, sign);
};
const answered = (answer: DatabaseOrderReply): RunResult => ({
  type: "json",
  body: encoder.encode(JSON.stringify(answer)),
  failed: false,
});

/** Returns the name that an order takes from its database, if it succeeds. */
export function vacatedBy(order: DatabaseOrder): string | undefined {
  const isRename = order.type === "change" && (order.newName ?? order.name) !== order.name;
  return order.type === "drop" || isRename ? order.name : undefined;
}

/** Carries out an order in the open transaction, which a `sweep` must have to itself. An order that is refused changes nothing. */
export function carryOut(rows: DatabaseRows, order: DatabaseOrder, first: FirstPages): RunResult {
  if ("name" in order) {
    const vacated = vacatedBy(order);
    return change(rows, order) ?? answered({ ...workLeft(rows, false), ...(vacated !== undefined && { vacated }) });
  }
  if (rows.number(hasTablesSql) === 0) return answered({ needsSweep: false });
  if (order.type === "erase") {
    rows.run("INSERT OR IGNORE INTO sqlite_sweeps SELECT DISTINCT base, 0 FROM sqlite_databases WHERE base > 0");
    // A client that repeats its request must not make the nodes begin again.
    if (!rows.isScrubbed) requestErasure(rows, true);
    const left = workLeft(rows, false);
    return answered(left.needsSweep || left.needsErasure ? { ...left, isUrgent: true } : left);
  }
  const { loads = [], onlyFrees = false, isAnnounced = false } = order;
  // Dropped databases go first, because the work on a base begins anew with each drop of a copy, and may never end.
  const isFreeing = onlyFrees || (erasureState(rows) !== null && nextMarked(rows, true) !== null);
  if (!isFreeing) scrub(rows, first);
  if (isAnnounced) endAnnouncement(rows);
  abandonLoads(rows, loads);
  sweep(rows, isFreeing);
  const left = workLeft(rows, onlyFrees);
  if (left.needsErasure && !left.needsSweep) beginAnnouncement(rows);
  return answered(left);
}

function workLeft(rows: DatabaseRows, onlyFrees: boolean): DatabaseOrderReply {
  const erasure = onlyFrees ? null : erasureState(rows);
  const needsSweep = nextMarked(rows, onlyFrees) !== null || (erasure ?? 0) > 0;
  const isOverwritten = erasure !== null && erasure <= 0 && nextMarked(rows, true) === null;
  return isOverwritten ? { needsSweep, needsErasure: true } : { needsSweep };
}

/** Returns the refusal, or null. */
function change(rows: DatabaseRows, order: ClientOrder): RunResult | null {
  const found = rows.find(order.name);
  if (order.type === "create") return found === null ? create(rows, order) : exists(order.name);
  if (found === null) return noSuchDatabase(order.name);
  switch (order.type) {
    case "change": {
      const { name, newName = name, limits = {} } = order;
      if (newName !== name && rows.find(newName) !== null) return exists(newName);
      const sql = `UPDATE sqlite_databases SET name = ?2, settings = ${patched("settings", "?3")} WHERE id = ?1`;
      rows.run(sql, found.id, newName, JSON.stringify(limits));
      if (newName !== name && found.identity === 0) identify(rows, found.id, -1);
      return null;
    }
    case "drop":
      requestErasure(rows, found.identity <= 0);
      if (freeAtOnce(rows, found)) return null;
      removeName(rows, found.id);
      markForSweep(rows, found.id);
      return null;
    default:
      return unreachable(order);
  }
}

function create(rows: DatabaseRows, { name, from, limits = {} }: DatabaseOrder & { type: "create" }): RunResult | null {
  const changes = JSON.stringify(limits);
  if (from === undefined) {
    if (rows.number(hasTablesSql) === 0) {
      const made = rows.connection.runOnSchema(tables);
      if (!made.ok) throw unusable(made.error.message);
    }
    const sql = `INSERT INTO sqlite_databases(name, settings) VALUES(?1, ${patched("NULL", "?2")}) RETURNING id`;
    const id = rows.number(sql, name, changes);
    rows.write({ id }, 1, emptyDatabase());
    identify(rows, id, 1);
    return null;
  }
  const original = rows.find(from);
  if (original === null) return noSuchDatabase(from);
  const { id, layers } = original;
  // An original without changes since its last copy needs no further layer. So a template has any number of copies at one depth.
  const isChanged = rows.number(`SELECT 1 FROM sqlite_pages WHERE ${rowsOf("?1", 2)}`, id) === 1;
  const base = isChanged ? id : (layers[1] ?? null);
  const add = (newName: string, limitChanges: string): void => {
    const sql = `INSERT INTO sqlite_databases(name, base, settings)
      SELECT ?2, ?3, ${patched("settings", "?4")} FROM sqlite_databases WHERE id = ?1 RETURNING id`;
    const added = rows.number(sql, id, newName, base, limitChanges);
    const firstPage = `SELECT data FROM sqlite_pages WHERE id = ${rowOf("?1", 1)}`;
    rows.run(`INSERT INTO sqlite_pages VALUES(${rowOf("?2", 1)}, (${firstPage}))`, id, added);
    if (newName !== from) identify(rows, added, 1);
    else if (layers.length >= layersMax) markForSweep(rows, added);
  };
  if (isChanged) {
    removeName(rows, id);
    add(from, "{}");
  }
  add(name, changes);
  return null;
}

/** Returns the number of the entry that takes a load's pages from `pgno` on. 0: the pages before are gone. */
export function loadEntry(rows: DatabaseRows, key: number, pgno: number): number {
  if (pgno > 1) {
    const id = rows.number("SELECT -id FROM sqlite_sweeps WHERE id < 0 AND pgno = ?1", key);
    // A backup from the middle of this load may have been restored.
    return rows.number(`SELECT ?1 FROM sqlite_pages WHERE id = ${rowOf("?1", "?2 - 1")}`, id, pgno);
  }
  const id = rows.number("INSERT INTO sqlite_databases DEFAULT VALUES RETURNING id");
  rows.run("INSERT INTO sqlite_sweeps VALUES(-?1, ?2)", id, key);
  return id;
}

/** Gives a database's name and limits to the entry of a load. The old pages need a sweep. */
export function finishLoad(rows: DatabaseRows, id: number, old: number): void {
  handOver(rows, old, id);
  markForSweep(rows, old);
  rows.run("DELETE FROM sqlite_sweeps WHERE id = -?1", id);
}

/** Returns whether there is any named database. */
export const hasNamedDatabases = (first: SqlConnection): boolean =>
  first.firstColumn("SELECT 1 FROM sqlite_databases WHERE name NOT NULL LIMIT 1").length > 0;

/** Returns the only page of a new database (sqlite.org/fileformat2.html §1.3 and §1.6). */
function emptyDatabase(): Uint8Array {
  const page = new Uint8Array(pageSize);
  const view = new DataView(page.buffer);
  page.set(encoder.encode("SQLite format 3\0"));
  view.setUint16(16, pageSize);
  page.set([1, 1, reservedBytes, 64, 32, 32], 18);
  // The change counter, the number of pages, and the counter for which that number is valid.
  for (const at of [24, 28, 92]) view.setUint32(at, 1);
  // The schema's table: a leaf without cells.
  page[100] = 0x0d;
  view.setUint16(105, pageSize - reservedBytes);
  return page;
}

/** Returns the reason why the first database, of this size, may not be vacuumed, or null. */
export const vacuumRefusal = (first: SqlConnection, sizeBytes: number): string | null =>
  sizeBytes > vacuumBytesMax && first.firstColumn("SELECT 1 FROM sqlite_pages LIMIT 1").length > 0
    ? "VACUUM would rewrite all named databases, and is refused beyond 1 GiB: free pages are used again without it"
    : null;
