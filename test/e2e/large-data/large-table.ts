/** A table of any size in every file format, and the checks that a copy of it is complete. */
import { randomBytes } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { expect } from "vitest";

export interface Row {
  readonly id: number;
  readonly k: number;
  readonly s: string;
}

export const schema = ["CREATE TABLE t(id INTEGER PRIMARY KEY, k INTEGER, s TEXT)", "CREATE INDEX tk ON t(k)"] as const;
export const selectAll = "SELECT id, k, s FROM t ORDER BY id";

/**
 * A row's values follow from its ID, so that a node can check every row without sending it. Each text is a slice of this random one,
 * which is far longer than a compressor's window. Every hundredth row needs overflow pages.
 */
const pool = randomBytes(510_000).toString("hex");

function rowOf(id: number): Row {
  const start = (id * 104_729) % 1_000_003;
  const length = id % 100 === 0 ? 10_000 : 200 + 2 * (id % 201);
  return { id, k: (id * 7_919) % 100_003, s: `x${pool.slice(start, start + length)}` };
}

/** `rowOf` in SQL, with the pool as the parameter. `substr` would have to count the characters of a text, so it gets a blob. */
const valuesSql = `id * 7919 % 100003,
  'x' || substr(CAST(? AS BLOB), id * 104729 % 1000003 + 1, iif(id % 100, 200 + 2 * (id % 201), 10000))`;

/** A statement with its parameter that counts all rows, and those that are right. `LargeTable.census` is the expected result. */
export const censusQuery = [`SELECT count(*), min(id), max(id), sum((k, s) = (${valuesSql})) FROM t`, pool] as const;

/** Counts rows, and throws at the first one that is wrong or out of order. */
export class RowCounter {
  count = 0;

  add(row: Row): void {
    const right = rowOf(++this.count);
    if (row.id !== right.id || row.k !== right.k || row.s !== right.s) expect(row).toEqual(right);
  }
}

/** Per text format: a row with its three values as groups, and the text after the last row. A change stream has no end. */
const grammars = {
  sql: { row: /INSERT INTO "?t"? VALUES\((\d+),(\d+),'(\w+)'\);\n/g, end: `${schema[1]};\nCOMMIT;\n` },
  csv: { row: /(\d+),(\d+),(\w+)\r?\n/g, end: "" },
  ndjson: { row: /\{"id":(\d+),"k":(\d+),"s":"(\w+)"\}\n/g, end: "" },
  json: { row: /\[(\d+),(\d+),"(\w+)"\]/g, end: "]}]}" },
  changes: { row: /"after":\{"id":(\d+),"k":(\d+),"s":"(\w+)"\}/g, end: null },
} as const;

/** Per text format: the text before the rows, one row, and the text after the rows. */
const templates = {
  sql: [
    `PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n${schema[0]};\n`,
    ({ id, k, s }: Row) => `INSERT INTO t VALUES(${id},${k},'${s}');\n`,
    grammars.sql.end,
  ],
  csv: ["id,k,s\n", ({ id, k, s }: Row) => `${id},${k},${s}\n`, ""],
  ndjson: ["", ({ id, k, s }: Row) => `{"id":${id},"k":${k},"s":"${s}"}\n`, ""],
} as const;

export type FileFormat = "sqlite" | "sqlite.gz" | keyof typeof templates;

/** The table `t`, with an index. It has at least `megabytes` in every format. */
export class LargeTable {
  readonly rows: number;
  readonly #path: string;
  readonly #written = new Set<FileFormat>();

  constructor(dir: string, megabytes: number) {
    this.rows = megabytes * 2_000;
    this.#path = join(dir, `${megabytes}-mb`);
  }

  get census(): readonly number[] {
    return [this.rows, 1, this.rows, this.rows];
  }

  /** Returns the path of the table as a file, which is written on first use. */
  async file(format: FileFormat): Promise<string> {
    const path = `${this.#path}.${format}`;
    if (this.#written.has(format)) return path;
    if (format === "sqlite") this.#writeDatabase(path);
    else if (format === "sqlite.gz")
      await pipeline(createReadStream(await this.file("sqlite")), createGzip({ level: 1 }), createWriteStream(path));
    else await pipeline(this.#text(format), createWriteStream(path));
    this.#written.add(format);
    return path;
  }

  /** Expects a SQLite file that is intact and has every row. */
  expectInFile(path: string): void {
    using database = new DatabaseSync(path, { readOnly: true });
    database.exec("PRAGMA mmap_size=2000000000");
    expect(database.prepare("PRAGMA integrity_check(1)").get()?.integrity_check).toBe("ok");
    expect(Object.values(database.prepare(censusQuery[0]).get(pool) ?? {})).toEqual(this.census);
  }

  /** Expects a text stream with every row in order, and with the end of its format. */
  async expectInText(chunks: AsyncIterable<Uint8Array>, format: keyof typeof grammars): Promise<void> {
    const { row, end } = grammars[format];
    const counter = new RowCounter();
    let rest = "";
    for await (const { buffer, byteOffset, byteLength } of chunks) {
      rest += Buffer.from(buffer, byteOffset, byteLength).toString("latin1");
      if (end === null && rest.includes("event: reset")) throw new Error(`the stream was reset: ${rest.slice(-200)}`);
      let used = 0;
      for (const { 0: whole, 1: id, 2: k, 3: s = "", index } of rest.matchAll(row)) {
        counter.add({ id: Number(id), k: Number(k), s });
        used = index + whole.length;
      }
      rest = rest.slice(used);
      if (end === null && counter.count >= this.rows) break;
    }
    expect(counter.count).toBe(this.rows);
    if (end !== null) expect(rest.slice(0, 300)).toBe(end);
  }

  #writeDatabase(path: string): void {
    using database = new DatabaseSync(path);
    database.exec(`PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; ${schema[0]}`);
    const ids = `WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < ${this.rows})`;
    database.prepare(`${ids} INSERT INTO t SELECT id, ${valuesSql} FROM n`).run(pool);
    database.exec(schema[1]);
  }

  *#text(format: keyof typeof templates): Generator<string> {
    const [head, line, end] = templates[format];
    let text: string = head;
    for (let id = 1; id <= this.rows; id++) {
      text += line(rowOf(id));
      if (text.length < 1_000_000) continue;
      yield text;
      text = "";
    }
    yield text + end;
  }
}
