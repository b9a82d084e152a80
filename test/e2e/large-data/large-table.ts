/** A table of any size with random content, in every file format, and the digests that show whether a copy is complete. */
import { createHash } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";

export interface Row {
  readonly id: number;
  readonly k: number;
  readonly s: string;
}

export const schema = ["CREATE TABLE t(id INTEGER PRIMARY KEY, k INTEGER, s TEXT)", "CREATE INDEX tk ON t(k)"] as const;
export const selectAll = "SELECT id, k, s FROM t ORDER BY id";

/** Hashes rows in their order. */
export class Digest {
  rows = 0;
  readonly #hash = createHash("sha1");

  add({ id, k, s }: Row): void {
    this.rows++;
    this.#hash.update(`${id},${k},${s}\n`);
  }

  get text(): string {
    return `${this.rows} rows, ${this.#hash.copy().digest("hex")}`;
  }
}

function* rowsOf(path: string): Generator<Row> {
  using database = new DatabaseSync(path, { readOnly: true });
  const statement = database.prepare(selectAll);
  for (const { id, k, s } of statement.iterate()) yield { id: Number(id), k: Number(k), s: String(s) };
}

/** Returns the digest of a SQLite file. Throws if the file is damaged. */
export function digestOfFile(path: string): string {
  using database = new DatabaseSync(path, { readOnly: true });
  database.exec("PRAGMA mmap_size=2000000000");
  const verdict = database.prepare("PRAGMA integrity_check(1)").get()?.integrity_check;
  if (verdict !== "ok") throw new Error(`${path} is damaged: ${verdict}`);
  const digest = new Digest();
  for (const row of rowsOf(path)) digest.add(row);
  return digest.text;
}

/** Per text format: a row with its three values as groups, and the text after the last row. */
const grammars = {
  sql: { row: /INSERT INTO "?t"? VALUES\((\d+),(\d+),'(\w+)'\);\n/g, end: `${schema[1]};\nCOMMIT;\n` },
  csv: { row: /(\d+),(\d+),(\w+)\r?\n/g, end: "" },
  ndjson: { row: /\{"id":(\d+),"k":(\d+),"s":"(\w+)"\}\n/g, end: "" },
  json: { row: /\[(\d+),(\d+),"(\w+)"\]/g, end: "]}]}" },
  changes: { row: /"after":\{"id":(\d+),"k":(\d+),"s":"(\w+)"\}/g, end: null },
} as const;

/** Returns the digest of the rows in a text stream. Throws if it is truncated. A change stream has no end, and is read for `rowsMax` rows. */
export async function digestOfText(
  chunks: AsyncIterable<Uint8Array>,
  format: keyof typeof grammars,
  rowsMax = Number.POSITIVE_INFINITY,
): Promise<string> {
  const { row, end } = grammars[format];
  const digest = new Digest();
  let rest = "";
  for await (const chunk of chunks) {
    rest += Buffer.from(chunk).toString("latin1");
    if (rest.includes("event: reset")) throw new Error(`the stream was reset: ${rest.slice(-200)}`);
    let used = 0;
    for (const { 0: whole, 1: id, 2: k, 3: s = "", index } of rest.matchAll(row)) {
      digest.add({ id: Number(id), k: Number(k), s });
      used = index + whole.length;
    }
    rest = rest.slice(used);
    if (digest.rows >= rowsMax) return digest.text;
  }
  if (rest !== end) throw new Error(`expected the end ${JSON.stringify(end)}, found ${rest.slice(0, 300)}`);
  return digest.text;
}

/** Per text format: the text before the rows, one row, and the text after the rows. */
const templates = {
  sql: [
    `PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n${schema[0]};\n`,
    ({ id, k, s }: Row) => `INSERT INTO t VALUES(${id},${k},'${s}');\n`,
    grammars.sql.end,
  ],
  csv: ["id,k,s\n", ({ id, k, s }: Row) => `${id},${k},${s}\n`, ""],
  ndjson: ["", (row: Row) => `${JSON.stringify(row)}\n`, ""],
} as const;

function* textOf(path: string, format: keyof typeof templates): Generator<string> {
  const [head, line, end] = templates[format];
  let text: string = head;
  for (const row of rowsOf(path)) {
    text += line(row);
    if (text.length < 1_000_000) continue;
    yield text;
    text = "";
  }
  yield text + end;
}

export type FileFormat = "sqlite" | "sqlite.gz" | keyof typeof templates;

/** The table `t`, with an index, and with overflow pages in every hundredth row. It has at least `megabytes` in every format. */
export class LargeTable {
  readonly rows: number;
  readonly digest: string;
  readonly #path: string;
  readonly #written = new Set<FileFormat>(["sqlite"]);

  constructor(dir: string, megabytes: number) {
    this.rows = megabytes * 2_000;
    this.#path = join(dir, `${megabytes}-mb`);
    const database = new DatabaseSync(`${this.#path}.sqlite`);
    database.exec(`PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; ${schema[0]};
      WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${this.rows})
      INSERT INTO t SELECT i, i * 7919 % 100003, 'x' || hex(randomblob(iif(i % 100, 100 + i % 201, 5000))) FROM n; ${schema[1]}`);
    database.close();
    this.digest = digestOfFile(`${this.#path}.sqlite`);
  }

  /** Returns the path of the table as a file, which is written on first use. */
  async file(format: FileFormat): Promise<string> {
    const [source, path] = [`${this.#path}.sqlite`, `${this.#path}.${format}`];
    if (format === "sqlite" || this.#written.has(format)) return path;
    const sink = createWriteStream(path);
    if (format === "sqlite.gz") await pipeline(createReadStream(source), createGzip({ level: 1 }), sink);
    else await pipeline(textOf(source, format), sink);
    this.#written.add(format);
    return path;
  }
}
