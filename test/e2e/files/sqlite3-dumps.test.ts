import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { post, startNode } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";

/** Dumps of one database (`source.sql`) by several versions of `sqlite3`, each named after its version. */
const dir = join(import.meta.dirname, "../../fixtures/sqlite3-dumps");
const dumps = readdirSync(dir).filter((name) => /^\d/.test(name));

/** Values that plain SQLite returns for `source.sql`, by their query. */
const content: Readonly<Record<string, unknown>> = JSON.parse(readFileSync(join(dir, "content.json"), "utf8"));

async function contentOf(url: string): Promise<Record<string, unknown>> {
  const queries = Object.keys(content);
  const { results }: { results: { values?: unknown[][]; error?: string }[] } = JSON.parse(
    await post(url, "/db/query", queries),
  );
  return Object.fromEntries(queries.map((sql, at) => [sql, results[at]?.error ?? results[at]?.values?.[0]?.[0]]));
}

test("dumps from several sqlite3 versions load with the same content as in SQLite", async () => {
  expect(dumps.length).toBeGreaterThan(3);
  for (const name of dumps) {
    const { url } = await startNode(anyRuntime);
    const answer = await fetch(`${url}/db/load`, { method: "POST", body: readFileSync(join(dir, name)) });
    expect(await answer.text(), name).not.toContain("error");
    expect(await contentOf(url), name).toEqual(content);
    // The virtual tables go on working, with their triggers, and the AUTOINCREMENT goes on counting.
    expect(await post(url, "/db/execute", ["INSERT INTO plant(name, height) VALUES('larch', 1)"])).toContain("results");
    expect(await post(url, "/db/query", ["SELECT rowid FROM words('larch')"])).toContain("[[5]]");
    expect(await post(url, "/db/query", ["PRAGMA integrity_check"])).toContain('[["ok"]]');
  }
});

test("a UTF-16 dump is converted, and a request that isn't valid UTF-8 is rejected on every route", async () => {
  const { url } = await startNode(anyRuntime);
  const send = async (path: string, body: Buffer, type = "application/json"): Promise<string> => {
    const answer = await fetch(url + path, { method: "POST", headers: { "content-type": type }, body });
    return `${answer.status} ${await answer.text()}`;
  };
  const town =
    "PRAGMA page_size=4096;\r\nPRAGMA cache_size=-2000;\r\nCREATE TABLE town(name);\r\nINSERT INTO town VALUES('Köln');\r\n";
  expect(await send("/db/load", Buffer.from(town, "latin1"))).toMatch(/^400 .*not UTF-8: byte 0xf6 in line 4/);
  // PowerShell writes this for `sqlite3 my.db .dump > my.sql`.
  expect(await send("/db/load", Buffer.from(`\ufeff${town}`, "utf16le"))).toMatch(/^200 .*"rows_affected":1/);
  expect(await post(url, "/db/query", ["SELECT name FROM town"])).toContain("Köln");
  const json = Buffer.from(`["INSERT INTO town VALUES('Köln')"]`, "latin1");
  for (const path of ["/db/execute", "/db/query", "/db/request", "/db/sql", "/db/execute?queue"]) {
    expect(await send(path, json), path).toMatch(/^400 .*not UTF-8: byte 0xf6 in line 1/);
  }
  expect(await send("/db/execute", json.subarray(2, -2), "text/plain")).toMatch(/^400 .*not UTF-8/);
  expect((await fetch(`${url}/db/query?q=SELECT%20'%F6'`)).status).toBe(400);
  expect(await post(url, "/db/query", ["SELECT count(*) FROM town"])).toContain("[[1]]");
});
