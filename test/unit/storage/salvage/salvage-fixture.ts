import { expect } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import { extensionFunctions } from "../../../../src/core/sql/extensions/mod.ts";
import { type SqlConnection, textRows } from "../../../../src/core/sql/sqlite/mod.ts";
import { createVectorIndex, vectorBuiltIns } from "../../../../src/core/sql/vectors/mod.ts";
import { type SalvageReport, salvageDir } from "../../../../src/core/storage/background/dir-salvage.ts";
import { carryOut, DatabaseRows, DefaultDatabasePages, pagesOf } from "../../../../src/core/storage/databases/mod.ts";
import {
  type CheckedImage,
  checksumOf,
  encodePatchTable,
  runCheckpoint,
  slotHeaderBytes,
  WritableFilePages,
} from "../../../../src/core/storage/files/mod.ts";
import { pageHash } from "../../../../src/core/storage/pages/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { fixedPorts, startSqlite, utf8, wasm } from "../../sql/sqlite/sqlite-fixture.ts";
import { dir, firstTerm, hasher, mustDo, mustOpen, openStorage } from "../files/storage-fixture.ts";

const sqlite = await startSqlite({ builtIns: vectorBuiltIns, functions: await extensionFunctions(["crypto"]) });
const options = { foreignKeys: false };
export const pageSize = 4096;
export const databasePath = `${dir}/db.sqlite`;
export const numbers = (count: number): string =>
  `(WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ${count}) SELECT n FROM s)`;

/** The rows of each table as JSON, by "table" or "database/table". The first value of a row is its ID. */
export type Content = ReadonlyMap<string, readonly string[]>;

function inNamed<T>(first: SqlConnection, name: string, use: (connection: SqlConnection) => T): T {
  const connection = sqlite.openSession(present(pagesOf(new DatabaseRows(first), name), "it exists"), options);
  const result = use(connection);
  connection.close();
  return result;
}

function tablesOf(connection: SqlConnection, prefix: string): [string, string[]][] {
  expect(connection.firstColumn("PRAGMA integrity_check")).toEqual(["ok"]);
  const rows = (sql: string): string[] => mustDo(textRows(connection, sql)).map((row) => JSON.stringify(row));
  const names = connection.firstColumn(`SELECT name FROM sqlite_schema WHERE type = 'table'
    AND (name NOT GLOB '*_*' OR name IN ('sqlite_sequence', 'sqlite_tokens', 'lost_and_found'))`);
  const schema = [
    ...rows("SELECT name, sql FROM sqlite_schema WHERE name <> 'lost_and_found' ORDER BY 1"),
    ...rows("PRAGMA user_version"),
  ];
  return [
    [`${prefix}schema`, schema],
    ...names.map((name): [string, string[]] => [prefix + name, rows(`SELECT * FROM ${name} ORDER BY 1`)]),
  ];
}

/** Also checks the integrity of each database. */
function contentOf(first: SqlConnection): Content {
  const named = first
    .firstColumn("SELECT name FROM sqlite_databases WHERE name NOT NULL")
    .flatMap((name) => inNamed(first, name, (connection) => tablesOf(connection, `${name}/`)));
  return new Map([...tablesOf(first, ""), ...named]);
}

/** A data directory, with the content that it had after each entry. */
export class History {
  readonly files = new FaultyFiles();
  readonly storage = mustOpen(openStorage(this.files, 128 * 1024));
  readonly connection = sqlite.openWriter(this.storage.writerStore, options);
  readonly states: Content[] = [contentOf(this.connection)];

  constructor() {
    this.storage.saveHardState(firstTerm, "n1");
  }

  get latest(): Content {
    return present(this.states.at(-1), "there is a state");
  }

  write(sql: string, name?: string): void {
    if (name === undefined) mustDo(this.connection.run(sql));
    else inNamed(this.connection, name, (connection) => mustDo(connection.run(sql)));
    mustDo(this.storage.appendPending(firstTerm));
    this.storage.flush();
    const content = contentOf(this.connection);
    while (this.states.length < this.storage.lastIndex) this.states.push(this.latest);
    this.states[this.storage.lastIndex] = content;
  }

  /** The command becomes part of the next write. */
  command(command: Parameters<typeof carryOut>[1]): void {
    carryOut(new DatabaseRows(this.connection), command, new DefaultDatabasePages(this.storage.writerStore));
  }

  checkpoint(): void {
    const command = present(this.storage.planCheckpoint(this.storage.lastIndex), "there are changes");
    runCheckpoint(this.files, dir, hasher, command);
    this.storage.checkpointed(command.index);
  }

  /** Returns a copy of a checkpointed directory whose log can't heal any page. */
  withoutOldEntries(): FaultyFiles {
    const files = this.files.clone();
    for (const path of segmentsOf(files)) files.put(path, files.bytes(path).slice().fill(0, 64));
    return files;
  }

  /** Returns the rows of a query, in a named database or the default one. */
  rows(sql: string, name?: string): readonly (readonly (string | null)[])[] {
    const read = (connection: SqlConnection) => mustDo(textRows(connection, sql));
    return name === undefined ? read(this.connection) : inNamed(this.connection, name, read);
  }

  /** Returns the pages of a table or index that match a condition on `dbstat`. */
  pages(name: string, where: string): number[] {
    return this.connection.firstColumn(`SELECT pageno FROM dbstat WHERE name = '${name}' AND ${where}`).map(Number);
  }
}

export const segmentsOf = (files: FaultyFiles): string[] =>
  files.list(`${dir}/log`).flatMap((name) => (name.endsWith(".log") ? `${dir}/log/${name}` : []));

export function zero(files: FaultyFiles, path: string, from: number, length = pageSize): void {
  files.put(
    path,
    files
      .bytes(path)
      .slice()
      .fill(0, from, from + length),
  );
}

/** Writes a patch that has every page of this database. */
export function putPatch(files: FaultyFiles, file: string, database: Uint8Array): CheckedImage {
  const pageCount = database.length / pageSize;
  const pages = Array.from({ length: pageCount }, (_, nth) => database.subarray(nth * pageSize, (nth + 1) * pageSize));
  const hashes = BigUint64Array.from(pages, (page, nth) => pageHash(hasher, nth + 1, page));
  const slots = Uint32Array.from(pages, (_, nth) => nth + 1);
  const parts = pages.flatMap((page) => [new Uint8Array(slotHeaderBytes), page]);
  files.put(`${dir}/${file}`, Buffer.concat([...parts, encodePatchTable(hasher, pageSize, slots, hashes)]));
  return { file, beneath: "db.sqlite", pageSize, pageCount, checksum: checksumOf(hashes) };
}

export interface Salvaged extends SalvageReport {
  readonly content: Content;
}

export async function salvage(files: FaultyFiles): Promise<Salvaged> {
  files.makeDir("out");
  const report = mustDo(await salvageDir({ ...fixedPorts(), files }, wasm, dir, "out/saved"));
  expect(files.list("out")).toEqual(["saved"]);
  const file = files.open("out/saved", "write");
  const connection = sqlite.openWriter(new WritableFilePages(file, pageSize, file.sizeBytes() / pageSize), options);
  connection.run("PRAGMA ignore_check_constraints=ON");
  const content = contentOf(connection);
  connection.close();
  return { ...report, content };
}

/** Returns a checkpointed directory with every kind of object, free pages, a named database and a changed copy of it. */
export function richHistory(): History {
  const history = new History();
  history.write(`PRAGMA user_version = -7; PRAGMA secure_delete = OFF;
    CREATE TABLE item(id INTEGER PRIMARY KEY AUTOINCREMENT, twice AS (2 * id), name TEXT UNIQUE, size AS (length(name)) STORED, price REAL);
    CREATE TABLE pair(v, b TEXT COLLATE NOCASE, g AS (v + 1), a, PRIMARY KEY(a DESC, b)) WITHOUT ROWID;
    CREATE TABLE big(id INTEGER PRIMARY KEY, title ANY, body TEXT) STRICT;
    CREATE TABLE audit(id);
    CREATE TABLE point(id INTEGER PRIMARY KEY, v F32_BLOB(2));
    CREATE VIRTUAL TABLE note USING fts5(id, body);
    CREATE VIRTUAL TABLE search USING fts5(id, name, content=item, content_rowid=id);
    CREATE VIRTUAL TABLE box USING rtree(id, low, high, +label);
    CREATE VIEW cheap AS SELECT * FROM item WHERE price < 5;
    CREATE TRIGGER audited AFTER INSERT ON item WHEN new.id < 4 BEGIN INSERT INTO audit VALUES(new.id); END;
    INSERT INTO item(name, price) SELECT format('%0200d', n), n / 2.0 FROM ${numbers(200)};
    INSERT INTO pair SELECT n, format('%0200d', n), -n << 50 FROM ${numbers(60)};
    INSERT INTO big SELECT n, 'title', format('%09000d', n) FROM ${numbers(3)};
    INSERT INTO point VALUES(1, vector('[1,2]'));
    INSERT INTO note SELECT n, format('fox %0200d', n) FROM ${numbers(40)};
    INSERT INTO box SELECT n, n / 3.0, n + 1, 'label' FROM ${numbers(150)};
    ALTER TABLE item ADD stock DEFAULT 5`);
  expect(createVectorIndex(history.connection, utf8("CREATE INDEX near ON point(libsql_vector_idx(v))"))).toBeNull();
  history.command({ type: "create", name: "shop" });
  history.write(
    `CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t SELECT n, format('%0400d', n) FROM ${numbers(50)}`,
    "shop",
  );
  history.command({ type: "create", name: "copy", from: "shop" });
  history.command({
    type: "add-token",
    token: { name: "app", hash: "h", db: "shop", perms: "all", expires: null, subject: null, seal: "s" },
  });
  history.write("UPDATE t SET v = replace(v, '0', 'x') WHERE id > 20", "copy");
  history.write("DELETE FROM item WHERE id > 100; INSERT INTO search(search) VALUES('rebuild')");
  history.checkpoint();
  return history;
}
