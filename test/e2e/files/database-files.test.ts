/** Database files and dumps as applications make them, with an SQLite that has more or less than quolite's. */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { hasSqlite3 } from "../../support/has-sqlite3.ts";
import { execute, query } from "../../support/http-calls.ts";
import { startNode, workspace } from "../../support/node-fixture.ts";
import type { ServerProcess } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";
import { fileOf, fileWithNull, plants } from "./application-files.ts";

type Bytes = Uint8Array<ArrayBuffer>;

const copyHint = 'copy a database in use with: sqlite3 FILE ".backup COPY"';

interface Answer {
  readonly status: number;
  readonly text: string;
  readonly warning: string | null;
}

async function send(server: ServerProcess, route: string, body: Bytes): Promise<Answer> {
  const response = await fetch(server.url + route, { method: "POST", body });
  return {
    status: response.status,
    text: await response.text(),
    warning: response.headers.get("x-quolite-warning"),
  };
}

test("/boot and /db/load accept a valid SQLite file, and warn about features that won't work", async () => {
  const server = await startNode("bun");
  const plain = fileOf(plants);
  const collated = plants.replace("name TEXT", "name TEXT COLLATE NOCASE");
  const fullText = `${plants}; CREATE VIRTUAL TABLE words USING fts5(name, tokenize='ascii'); INSERT INTO words VALUES('oak')`;
  const files: readonly (readonly [file: Bytes, warning: string | null])[] = [
    [plain, null],
    [
      fileOf(`${collated}; CREATE INDEX by_name ON plant(name)`, "NOCASE", "UNICAS"),
      "table plant: no such collation sequence: UNICAS",
    ],
    [fileOf(fullText, "ascii", "pairs"), "table words: no such tokenizer: pairs"],
    [fileOf(`${plants}; CREATE VIRTUAL TABLE words USING fts4(name)`), "table words: no such module: fts4"],
    [fileOf(`${plants}; CREATE TABLE f(a, b INT AS (abs(a)))`, "abs(", "own("), "table f: unknown function: own()"],
    [fileWithNull(), "NULL value in plant.name"],
    [new Uint8Array([...plain, 10]), "bytes after the end of the database were left out: 1"],
    [
      fileOf(`${plants}; PRAGMA journal_mode=WAL`),
      `the file may lack its newest changes, because it is in WAL mode and came without its -wal file: ${copyHint}`,
    ],
  ];
  for (const [file, warning] of files) {
    for (const route of ["/boot", "/db/load"]) {
      await execute(server.url, ["DROP TABLE IF EXISTS plant"]);
      expect(await send(server, route, file)).toMatchObject({ status: 200, warning });
      expect(await query(server.url, "SELECT name FROM plant"), warning ?? "").toContain('["oak"],["elm"]');
      if (warning !== null) expect(server.output).toContain(warning);
    }
  }
});

variant("a load of a file or of SQL names the unknown functions that its schema calls", async () => {
  const server = await startNode("bun", undefined, ["-extensions", "uuid"]);
  const trigger = (event: string) =>
    `CREATE TABLE t(a, b); CREATE TRIGGER r AFTER ${event} ON t BEGIN SELECT own(1); END`;
  const own = "table t: unknown function: own()";
  const schemas: readonly (readonly [sql: string, warning: string | null])[] = [
    ["CREATE TABLE t(a VARCHAR(9) DEFAULT (uuid4()), b DEFAULT 'own(1)' /* own(2) */)", null],
    ["CREATE TABLE t(a DEFAULT (own()))", own],
    ["CREATE TABLE t(a DEFAULT (own()), b DEFAULT (other(1)))", `${own}; table t: unknown function: other()`],
    ...["INSERT", "UPDATE OF b", "DELETE"].map((event) => [trigger(event), own] as const),
    [`CREATE TABLE "a""%s"(a DEFAULT (own()))`, 'table a"%s: unknown function: own()'],
    ["CREATE VIEW v AS SELECT 'a' REGEXP 'b'", "view v: unknown function: REGEXP()"],
    ["CREATE VIEW v AS SELECT * FROM gone; CREATE TABLE t(a DEFAULT (own()))", own],
  ];
  const check = async (route: string, body: Bytes, warning: string | null): Promise<void> => {
    const answer = await send(server, route, body);
    expect(answer).toMatchObject({ status: 200, text: expect.not.stringContaining("error") });
    expect(answer.warning?.split("; ").sort()).toEqual(warning?.split("; ").sort());
    if (answer.warning !== null) await expect.poll(() => server.output).toContain(answer.warning);
  };
  const encoded = (sql: string): Bytes => new TextEncoder().encode(sql);
  for (const [sql, warning] of schemas) {
    await check("/db/load", fileOf(plants), null);
    await check("/db/load", encoded(sql), warning);
    await check("/db/load", fileOf(sql), warning);
  }
  for (const [at, [sql, warning]] of schemas.entries()) {
    await send(server, `/databases/d${at}`, encoded(""));
    await check(`/db/load?db=d${at}`, encoded(sql), warning);
    await check(`/db/load?db=d${at}`, fileOf(sql), warning);
  }
  // SQLite refuses to create these without the function, so only a file can have them.
  for (const sql of ["CREATE TABLE t(a CHECK (abs(a)))", "CREATE TABLE t(a); CREATE INDEX i ON t(abs(a))"])
    await check("/db/load?db=d0", fileOf(sql, "abs(", "own("), own);
});

variant("a loaded database with a trigger on its FTS5 content table accepts writes, even after a restart", async () => {
  const dir = join(workspace(), "data");
  const file = fileOf(`CREATE TABLE search_content(id INTEGER PRIMARY KEY, body);
    CREATE TRIGGER ai AFTER INSERT ON search_content BEGIN INSERT INTO search(rowid, body) VALUES(new.id, new.body); END;
    CREATE VIRTUAL TABLE search USING fts5(body, content=search_content, content_rowid=id)`);
  const insert = ["INSERT INTO search_content(body) VALUES('word')"];
  const first = await startNode(anyRuntime, dir);
  expect(await send(first, "/db/load", file)).toMatchObject({ status: 200, warning: null });
  await execute(first.url, insert);
  await first.end("SIGKILL");
  const second = await startNode(anyRuntime, dir);
  await execute(second.url, insert);
  expect(await query(second.url, "SELECT rowid FROM search('word')")).toContain("[[1],[2]]");
});

test("/boot and /db/load reject an unusable file with 400 and the reason, and change nothing", async () => {
  const server = await startNode("bun");
  await execute(server.url, ["CREATE TABLE kept(a)"]);
  const plain = fileOf(plants);
  const packed = new Uint8Array(gzipSync(plain));
  const files: readonly (readonly [file: Bytes, reason: RegExp])[] = [
    [fileOf(`PRAGMA encoding='UTF-16le'; ${plants}`), /UTF-16\. Convert it: sqlite3 FILE \.dump \| sqlite3 NEW-FILE$/],
    // Everything is still in the `-wal` file of the application that runs.
    [fileOf(`PRAGMA journal_mode=WAL; ${plants}`), /the file is empty, because it is in WAL mode .*\.backup/],
    [plain.subarray(0, 1500), /truncated: 1500 bytes/],
    [plain.slice().fill(0x5a, 1024), /Tree|malformed/],
    [packed.subarray(0, -20), /the gzip data is damaged/],
    [packed.slice().fill(0x5a, 40, 60), /the gzip data is damaged/],
  ];
  for (const [file, reason] of files) {
    for (const route of ["/boot", "/db/load"]) {
      const { status, text } = await send(server, route, file);
      expect(text.trimEnd()).toMatch(reason);
      expect(status).toBe(400);
      await query(server.url, "SELECT * FROM kept");
    }
  }
});

test.each(runtimesFor("bun"))(
  "a node on %s loads its own backups in every format without a warning",
  async (runtime) => {
    const server = await startNode(runtime);
    await execute(server.url, ["CREATE TABLE letter(body)", "INSERT INTO letter VALUES(randomblob(300000))"]);
    const content = await query(server.url, "SELECT hex(body) FROM letter");
    for (const parameters of ["", "?compress", "?fmt=delete&compress", "?fmt=sql&compress"]) {
      const backup = new Uint8Array(await (await fetch(`${server.url}/db/backup${parameters}`)).arrayBuffer());
      for (const route of parameters.includes("sql") ? ["/db/load"] : ["/db/load", "/boot"]) {
        await execute(server.url, ["DROP TABLE letter"]);
        expect(await send(server, route, backup)).toMatchObject({ status: 200, warning: null });
        expect(await query(server.url, "SELECT hex(body) FROM letter"), parameters + route).toBe(content);
      }
    }
  },
);

describe.skipIf(!hasSqlite3)("SQL dumps that sqlite3 reads", () => {
  /** Lets `sqlite3` read a node's text backup, and returns what a query then gives. */
  async function readBack(server: ServerProcess, sql: string): Promise<string> {
    const path = join(workspace(), "new.db");
    const dump = await (await fetch(`${server.url}/db/backup?fmt=sql`)).text();
    const read = spawnSync("sqlite3", [path], { input: dump, encoding: "utf8" });
    expect([read.status, read.stderr]).toEqual([0, ""]);
    return spawnSync("sqlite3", [path, sql], { encoding: "utf8" }).stdout.trim();
  }

  test("an SQL dump preserves carriage returns when sqlite3 loads it", async () => {
    const server = await startNode("bun");
    await execute(server.url, [
      "CREATE TABLE letter(body)",
      String.raw`INSERT INTO letter VALUES('Dear all,' || char(13, 10, 13, 10) || '\r it''s' || char(13, 10))`,
    ]);
    const stored: { results: [{ values: [[string]] }] } = JSON.parse(
      await query(server.url, "SELECT hex(body) FROM letter"),
    );
    expect(await readBack(server, "SELECT hex(body) FROM letter")).toBe(stored.results[0].values[0][0]);
  });

  test("an SQL dump preserves an FTS4 table for sqlite3, although the node lacks that module", async () => {
    const server = await startNode("bun");
    const words = `CREATE VIRTUAL TABLE "a\nb" USING fts4(name); INSERT INTO "a\nb" VALUES('old ash')`;
    await send(server, "/boot", fileOf(`${plants}; ${words}`));
    expect(await readBack(server, "SELECT group_concat(name) FROM plant")).toBe("oak,elm");
    expect(await readBack(server, `SELECT name FROM "a\nb" WHERE name MATCH 'ash'`)).toBe("old ash");
  });
});
