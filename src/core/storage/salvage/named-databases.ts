/**
 * Rebuilds the default database, and then each named database whose pages were among the lost rows.
 *
 * A copy reads the pages that it lacks from its base. If its own version of a page may have been lost, the base's version may be
 * outdated, so the page counts as lost. Unless checksums confirm a database's first page, the page count in it may be outdated too, so
 * all pages that are stored for the database are searched for rows.
 */
import { equalBytes, partitionPoint } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import { pgnoBits } from "../../sql/request/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";
import { catalogTables, DatabaseRows, newDatabaseShape, pgnoMax, rowOf, rowsOf, unpackPage } from "../databases/mod.ts";
import { allIds, type DamagedPages, DamagedTrees, type IdRange, includes } from "./damaged-trees.ts";
import { NewDatabase } from "./new-database.ts";
import { textOf, type Value } from "./records.ts";
import { type CopiedTables, copyTables } from "./table-copy.ts";

/** Writes a consistent database to `output`, and returns lines for the report. Throws FileError and SqliteCrash. */
export function rebuildAll(
  sqlite: Sqlite,
  pages: DamagedPages,
  output: FileHandle,
  scratch: FileHandle,
): readonly string[] {
  const target = new NewDatabase(sqlite, output, pages.pageSize);
  const copied = copyTables(pages, target);
  const named = new NamedDatabases(pages, target, copied).rebuild(
    (pageSize) => new NewDatabase(sqlite, scratch, pageSize),
  );
  const mayLackTokens = !copied.schema.isWhole && !copied.missing.has("sqlite_tokens");
  const tokens = mayLackTokens ? ["missing: any tokens, which must be created again"] : [];
  return [...copied.findings, ...tokens, ...target.finish(), ...named];
}

/** How the rows of the catalog's tables can be recognized without a schema. */
const signatures = {
  sqlite_pages: { columns: "c1", where: `row_id > ${pgnoMax} AND hex(substr(c1, 5, 15)) = hex('SQLite format 3')` },
  sqlite_databases: { columns: "c1, c2, c3", where: `typeof(c2) IN ('null', 'integer') AND c3 GLOB '{*"identity":*}'` },
} as const;

const rowIdOf = (layer: number, pgno: number): bigint => (BigInt(layer) << BigInt(pgnoBits)) + BigInt(pgno);
const layerOf = (rowId: bigint): number => Number(rowId >> BigInt(pgnoBits));
const pgnoOf = (rowId: bigint): number => Number(rowId & BigInt(pgnoMax));

/** Blank pages take almost no room, so a named database can have many more pages than the file that stores it. */
const pagesPerPageMax = 256;
const unconfirmed = "uncertain: checksums can't confirm its pages, so any table or row may be missing or outdated";

/** Returns the least page size that holds a packed page. Null for an empty page, which tells nothing. */
function leastSizeOf(packed: Uint8Array): number | null {
  const fits = (size: number): boolean => unpackPage(packed, new Uint8Array(size));
  return fits(256) ? null : ([512, 1024, 2048, 4096, 8192, 16_384, 32_768, 65_536].find(fits) ?? null);
}

interface PageVersion {
  readonly pgno: number;
  readonly packed: Uint8Array;
}

/** Nothing tells which version of a page is current, so this appends the unused ones as lost pages, whose rows are then set aside. */
function withRivals(pages: DamagedPages, versions: readonly PageVersion[]): DamagedPages {
  const used = new Uint8Array(pages.pageSize);
  const other = new Uint8Array(pages.pageSize);
  const rivals = versions.filter(({ pgno, packed }) => {
    pages.readPage(pgno, used);
    return unpackPage(packed, other) && !equalBytes(used, other);
  });
  const readPage = (pgno: number, into: Uint8Array): void => {
    const rival = rivals[pgno - pages.pageCount - 1];
    if (rival === undefined) pages.readPage(pgno, into);
    else unpackPage(rival.packed, into);
  };
  const lost = new Set([...pages.lost, ...rivals.map((_, nth) => pages.pageCount + 1 + nth)]);
  return { ...pages, pageCount: pages.pageCount + rivals.length, lost, readPage };
}

class NamedDatabases {
  readonly #source: DamagedPages;
  readonly #target: NewDatabase;
  readonly #copied: CopiedTables;
  readonly #rows: DatabaseRows;
  readonly #findings: string[] = [];
  /** The entries whose base is unknown. */
  readonly #baseless = new Set<number>();
  /** The row IDs of the unverified pages, by layer. */
  readonly #unverifiedIds: ReadonlyMap<number, readonly bigint[]>;

  constructor(source: DamagedPages, target: NewDatabase, copied: CopiedTables) {
    this.#source = source;
    this.#target = target;
    this.#copied = copied;
    this.#rows = new DatabaseRows(target.connection);
    this.#unverifiedIds = Map.groupBy(copied.unverifiedPages.keys(), layerOf);
  }

  rebuild(open: (pageSize: number) => NewDatabase): readonly string[] {
    if (!this.#restoreTables()) return [];
    if (!this.#source.isProven || this.#copied.missing.get("sqlite_databases")?.length !== 0) this.#restoreEntries();
    const used = new Set<number>();
    // Copies go before their bases, which are older.
    for (const [id, base, name] of this.#target.query(
      "SELECT id, base, name FROM sqlite_databases WHERE name NOT NULL ORDER BY id DESC",
    )) {
      const layers = this.#rows.layersOf(Number(id), Number(base));
      const pages = this.#pagesOf(Number(id), layers);
      const isIntact = pages.isProven && pages.lost.size === 0;
      for (const layer of isIntact ? layers : [Number(id)]) used.add(layer);
      const lines = isIntact ? [] : this.#replace(Number(id), pages, open(pages.pageSize));
      for (const line of lines) this.#findings.push(line.replace(": ", () => `: database ${name}: `));
    }
    const kept = [...used].join();
    this.#target.run(`DELETE FROM sqlite_databases WHERE id NOT IN (${kept}); DELETE FROM sqlite_sweeps WHERE id NOT IN (${kept}) AND id <> 0;
      DELETE FROM sqlite_pages WHERE id >> ${pgnoBits} NOT IN (${kept})`);
    // Such a token would open a later database of the same name.
    const dropped = this.#target.query(`DELETE FROM sqlite_tokens
      WHERE db NOT NULL AND db NOT IN (SELECT name FROM sqlite_databases WHERE name NOT NULL) RETURNING name, db`);
    for (const [token, name] of dropped) this.#findings.push(`missing: the token ${token}, with its database ${name}`);
    return this.#findings;
  }

  /** Brings back the tables whose definitions are lost. Returns false if there is no trace of named databases. */
  #restoreTables(): boolean {
    const target = this.#target;
    const found = target.foundTable;
    const rootOf = (where: string): string | undefined =>
      target.query(
        `SELECT root FROM ${found} GROUP BY root HAVING max(c0 IS NULL AND ${where}) ORDER BY count(*) DESC LIMIT 1`,
      )[0]?.[0];
    const { missing, schema } = this.#copied;
    const hasTable = ["sqlite_pages", "sqlite_databases", "sqlite_sweeps"].some((name) => missing.has(name));
    if (!hasTable && (schema.isWhole || rootOf(signatures.sqlite_pages.where) === undefined)) return false;
    target.run(catalogTables.replaceAll("CREATE TABLE", "CREATE TABLE IF NOT EXISTS"));
    for (const [table, { columns, where }] of Object.entries(signatures)) {
      const root = missing.has(table) ? undefined : rootOf(where);
      if (root === undefined) continue;
      const rows = `FROM ${found} WHERE root = ${root}`;
      target.run(`INSERT OR IGNORE INTO ${table} SELECT row_id, ${columns} ${rows}; DELETE ${rows}`);
      this.#findings.push(
        `uncertain: ${table} was recognized by its content, so named databases may be outdated or already dropped`,
      );
    }
    return true;
  }

  /** Adds the lost entries of the catalog, with the names and bases that its two indexes still have. */
  #restoreEntries(): void {
    const rows = this.#rows;
    const names = this.#indexed(1);
    const bases = this.#indexed(2);
    const stored = this.#target.query(
      `SELECT DISTINCT id >> ${pgnoBits} FROM sqlite_pages UNION SELECT base FROM sqlite_databases WHERE base > 0`,
    );
    for (const id of [...new Set([...stored.map(Number), ...names.keys()])].sort((left, right) => right - left)) {
      if (rows.number("SELECT 1 FROM sqlite_databases WHERE id = ?1", id) === 1) continue;
      const isBase = rows.number("SELECT 1 FROM sqlite_databases WHERE base = ?1", id) === 1;
      const indexed = textOf(names.get(id));
      // A database gets a new ID when it is copied, so an outdated entry may have its name.
      const isNamed = names.has(id) && rows.number("SELECT 1 FROM sqlite_databases WHERE name = ?1", indexed) === 0;
      const name = isNamed || isBase ? indexed : `lost-and-found-${id}`;
      rows.run(
        "INSERT OR IGNORE INTO sqlite_databases VALUES(?1, ?2, ?3, NULL)",
        id,
        name || null,
        Number(bases.get(id)) || null,
      );
      if (!bases.has(id)) this.#baseless.add(id);
      const what = isNamed ? "its limits" : "its name and limits; it may be an old version, or already dropped";
      if (name !== "") this.#findings.push(`missing: database ${name}: ${what}`);
    }
    this.#keepUnclaimedBases();
  }

  /** Names the entries that may be the base of a copy whose link is lost, because their pages would otherwise be deleted. */
  #keepUnclaimedBases(): void {
    const newestCopy = [...this.#baseless].reduce((newest, id) => Math.max(newest, id), 0);
    const named = this.#target.query(`UPDATE OR IGNORE sqlite_databases SET name = 'lost-and-found-' || id
      WHERE name IS NULL AND id < ${newestCopy} AND id NOT IN (SELECT base FROM sqlite_databases WHERE base > 0) RETURNING name`);
    for (const [name] of named)
      this.#findings.push(
        `uncertain: database ${name}: it may have rows that other databases lack, or be already dropped`,
      );
  }

  /** Returns the first column of one of the catalog's indexes, by the entry's ID. */
  #indexed(nth: 1 | 2): ReadonlyMap<number, Value | undefined> {
    const found = new Map<number, Value | undefined>();
    const index = this.#copied.schema.objects.find(({ name }) => name === `sqlite_autoindex_sqlite_databases_${nth}`);
    const gaps = new DamagedTrees(this.#source).walk(index?.root ?? 0, ({ values: [value, id] }) => {
      if (typeof id === "bigint") found.set(Number(id), value);
    });
    if (nth === 1 && gaps.length > 0)
      this.#findings.push("uncertain: whole named databases may be missing, because their list is damaged");
    return found;
  }

  #pagesOf(id: number, layers: readonly number[]): DamagedPages {
    const rows = this.#rows;
    const isProven = this.#source.isProven && this.#copied.schema.isWhole;
    const stated = rows.pageCountOf(id);
    const isTrusted = isProven && stated !== null;
    const pageCount = isTrusted ? stated : Math.max(stated ?? 1, ...layers.map((layer) => this.#lastPageOf(layer)));
    const pageSize = this.#pageSizeOf(layers);
    // A base keeps the pages that its copy has truncated, so only the database's own pages show that its header is outdated.
    const isFirstLost = stated === null || (!isTrusted && this.#lastPageOf(id) > stated);
    const lost = new Set<number>(isFirstLost ? [1] : []);
    for (let pgno = 2; pgno <= pageCount; pgno++) if (this.#isLost(layers, pgno)) lost.add(pgno);
    const readPage = (pgno: number, into: Uint8Array): void => {
      const versions = lost.has(pgno)
        ? layers.map((layer) => this.#copied.unverifiedPages.get(rowIdOf(layer, pgno))?.[0])
        : [];
      const packed = versions.find((version) => version !== undefined);
      if (packed === undefined || !unpackPage(packed, into)) rows.readIfSound({ layers }, pgno, into);
    };
    const doubtful = this.#unverifiedOf(layers).filter(({ pgno }) => !isTrusted || lost.has(pgno));
    return withRivals({ ...newDatabaseShape, pageSize, pageCount, lost, isProven, readPage }, doubtful);
  }

  #unverifiedOf(layers: readonly number[]): readonly PageVersion[] {
    return layers
      .flatMap((layer) => this.#unverifiedIds.get(layer) ?? [])
      .flatMap((id) => (this.#copied.unverifiedPages.get(id) ?? []).map((packed) => ({ pgno: pgnoOf(id), packed })));
  }

  /** Returns the highest page number of a layer that is stored or unverified, apart from those that only a corrupt row ID can explain. */
  #lastPageOf(layer: number): number {
    const plausibleMax = Math.min(pgnoMax, this.#source.pageCount * pagesPerPageMax);
    const sql = `SELECT max(id) & ${pgnoMax} FROM sqlite_pages WHERE id BETWEEN ${rowOf("?1", "1")} AND ${rowOf("?1", "?2")}`;
    const unverified = (this.#unverifiedIds.get(layer) ?? []).map(pgnoOf).filter((pgno) => pgno <= plausibleMax);
    return unverified.reduce((last, pgno) => Math.max(last, pgno), this.#rows.number(sql, layer, plausibleMax));
  }

  /** Without any first page, the size is the least that holds the longest of the other pages. */
  #pageSizeOf(layers: readonly number[]): number {
    const rows = this.#rows;
    const stated = layers.map((layer) => rows.soundFirstPage(layer)?.length).find(Boolean);
    if (stated !== undefined) return stated;
    const sql = `SELECT data FROM sqlite_pages WHERE ${rowsOf("?1", 2)} ORDER BY length(data) DESC LIMIT 1`;
    const sizes = layers.map((layer) => rows.first(sql, [layer], (row) => leastSizeOf(row.columnBytes(0))));
    return Math.max(...sizes.map((size) => size ?? 0)) || newDatabaseShape.pageSize;
  }

  #isLost(layers: readonly number[], pgno: number): boolean {
    const missing: readonly IdRange[] = this.#copied.missing.get("sqlite_pages") ?? [];
    for (const layer of layers) {
      if (this.#rows.number(`SELECT 1 FROM sqlite_pages WHERE id = ${rowOf("?1", "?2")}`, layer, pgno) === 1)
        return false;
      const id = rowIdOf(layer, pgno);
      if (!this.#source.isProven && this.#copied.unverifiedPages.has(id)) return true;
      const range = missing[partitionPoint(0, missing.length, (at) => (missing[at] ?? allIds).to < id)];
      if (this.#baseless.has(layer) || (range !== undefined && includes(range, id))) return true;
    }
    return !this.#source.isProven || !this.#copied.schema.isWhole;
  }

  /** Replaces a database by a rebuilt one without a base. Returns lines for the report. */
  #replace(id: number, pages: DamagedPages, rebuilt: NewDatabase): readonly string[] {
    const rows = this.#rows;
    const findings = [
      ...(pages.isProven ? [] : [unconfirmed]),
      ...copyTables(pages, rebuilt).findings,
      ...rebuilt.finish(),
    ];
    rows.truncate({ id }, 0);
    rows.run("UPDATE sqlite_databases SET base = NULL WHERE id = ?1", id);
    rows.run("DELETE FROM sqlite_sweeps WHERE id = ?1", id);
    const page = new Uint8Array(pages.pageSize);
    for (let pgno = 1; pgno <= rebuilt.store.pageCount; pgno++) {
      rebuilt.store.readPage(pgno, page);
      rows.write({ id }, pgno, page);
    }
    return findings;
  }
}
