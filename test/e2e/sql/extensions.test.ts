import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";

test.each(runtimesFor("deno"))(
  "built-in extensions work in schemas, queries, writes and transactions, on %s",
  async (runtime) => {
    const dir = join(workspace(), "data");
    const first = await startNode(runtime, dir, ["-extensions", "builtin"]);
    const { url } = first;
    expect(await (await fetch(`${url}/status?key=extensions`)).json()).toEqual({
      names: ["crypto", "regexp", "stats", "text", "uuid", "vector"],
    });
    const schema = [
      "CREATE TABLE t(id TEXT PRIMARY KEY DEFAULT (uuid7()), name CHECK(name REGEXP '^[a-z]+$'), hash AS (md5(name)))",
      "CREATE INDEX i ON t(reverse(name))",
    ];
    expect(await post(url, "/db/execute", schema)).toBe('{"results":[{},{}]}');
    // The second of two equal short requests may run on the main thread.
    const insert = (name: string) => post(url, "/db/execute", [["INSERT INTO t(name) VALUES(?)", name]]);
    for (const name of ["ada", "bob", "eve"]) expect(await insert(name)).toContain('"rows_affected":1');
    expect(await insert("X")).toContain("CHECK constraint failed");
    const hashes = () => post(url, "/db/query", ["SELECT hex(hash) FROM t WHERE name = 'bob'"]);
    for (let read = 0; read < 3; read += 1) expect(await hashes()).toContain("9F9D51BC70EF21CA5C14F307980A29D8");

    // A COMMIT repeats the transaction's statements, and the client keeps the UUID that it has seen.
    const { tx } = JSON.parse(await post(url, "/db/transaction", ""));
    expect(await post(url, `/db/execute?tx=${tx}&seq=1`, ["INSERT INTO t(name) VALUES('zoe')"])).toContain(
      "last_insert_id",
    );
    const zoe = "SELECT id FROM t WHERE reverse(name) = 'eoz'";
    const seen = await post(url, `/db/query?tx=${tx}&seq=2`, [zoe]);
    expect(seen).toMatch(/"values":\[\["[\da-f-]{36}"\]\]/);
    await fetch(`${url}/db/transaction/commit?tx=${tx}&seq=3`, { method: "POST" });
    expect(await post(url, "/db/query", [zoe])).toBe(seen);

    await first.end("SIGTERM");
    const plain = await startNode(runtime, dir);
    expect(await post(plain.url, "/db/query", [zoe])).toContain("no such function: reverse");
    expect(await post(plain.url, "/db/query", ["SELECT count(*) FROM t"])).toContain('"values":[[4]]');
  },
);

test.each(runtimesFor("node"))(
  "-extensions-path loads Wasm and JavaScript extensions, and isolates their crashes and loops, on %s",
  async (runtime) => {
    const tempDir = workspace();
    // URLs have other rules for some of these characters.
    const dir = join(tempDir, "my #1 100% ext");
    mkdirSync(dir);
    for (const name of ["crashes.wasm", "rot13.wasm"])
      copyFileSync(`test/fixtures/extensions/${name}`, join(dir, name));
    const [, module = ""] = /```js\n(.*?)```/s.exec(readFileSync("docs/extensions.md", "utf8")) ?? [];
    writeFileSync(join(dir, "slug.mjs"), module);
    writeFileSync(
      join(dir, "endless.ts"),
      `export const register = (db: any) => db.function('endless', () => { for (;;); });`,
    );
    const { url } = await startNode(runtime, join(tempDir, "data"), ["-extensions-path", dir]);
    expect(await (await fetch(`${url}/status?key=extensions`)).json()).toEqual({
      names: ["crashes.wasm", "endless.ts", "rot13.wasm", "slug.mjs"],
    });
    await post(url, "/db/execute", ["CREATE TABLE t(a, b AS (rot13(a)), c AS (slug(a)))"]);
    for (const text of ["Hello you", "world"])
      expect(await post(url, "/db/execute", [["INSERT INTO t(a) VALUES(?)", text]])).toContain('"rows_affected":1');
    for (let read = 0; read < 3; read += 1)
      expect(await post(url, "/db/query", ["SELECT b, c FROM t"])).toContain(
        '"values":[["Uryyb lbh","hello-you"],["jbeyq","world"]]',
      );
    expect(await post(url, "/db/query", ["SELECT value FROM countdown(2)"])).toContain('"values":[[2],[1]]');

    // A crash that breaks SQLite itself costs only its own request, and an endless loop ends at its time limit.
    await post(url, "/db/execute", ["CREATE TABLE n(value)"]);
    const crash = "an extension crashed: ";
    const writes = ["1", "crash_sqlite()", "2", "crash()", "3", "crash_sqlite()", "4"].map((value) =>
      post(url, "/db/execute", [`INSERT INTO n VALUES(${value})`]),
    );
    expect((await Promise.all(writes)).map((answer) => answer.includes(crash))).toEqual(
      [0, 1, 0, 1, 0, 1, 0].map(Boolean),
    );
    expect(await post(url, "/db/query", ["SELECT crash_sqlite()"])).toContain(crash);
    for (const loop of ["loop()", "endless()"]) {
      expect(await post(url, "/db/query?db_timeout=50ms", [`SELECT ${loop}`])).toContain("query timeout");
      const insert = [`INSERT INTO n VALUES(${loop})`];
      expect(await post(url, "/db/execute?db_timeout=50ms", insert)).toContain("execute timeout");
    }
    expect(await post(url, "/db/query", ["SELECT sum(value), count(*) FROM n"])).toContain('"values":[[10,4]]');

    const dump = await (await fetch(`${url}/db/backup?fmt=sql`)).text();
    await post(url, "/db/execute", ["DROP TABLE t", "DROP TABLE n"]);
    expect(await post(url, "/db/load", dump)).not.toContain("error");
    expect(await post(url, "/db/query", ["SELECT b FROM t LIMIT 1"])).toContain('"values":[["Uryyb lbh"]]');
  },
);

test.each(runtimesFor("bun"))(
  "SIGTERM stops a node while an extension loops forever during startup, on %s",
  async (runtime) => {
    const tempDir = workspace();
    const path = join(tempDir, "endless.mjs");
    writeFileSync(path, 'import { writeSync } from "node:fs"; writeSync(2, "the loop begins"); for (;;);');
    const dir = join(tempDir, "data");
    const node = await ServerProcess.launch({ runtime, dir, flags: ["-extensions-path", path] });
    await expect.poll(() => node.output, { interval: 10 }).toContain("the loop begins");
    expect(await node.end("SIGTERM")).toBe(0);
    expect(node.output).toContain("server stopped");
  },
);

test("a node starts and searches vectors without SIMD instructions, as on a processor that lacks AVX", async () => {
  const under = ["env", "BUN_JSC_useWasmSIMD=0"];
  const server = await ServerProcess.start({ runtime: "compiled", dir: join(workspace(), "data"), under });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  await post(server.url, "/db/execute", [
    "CREATE TABLE e(id INTEGER PRIMARY KEY, v F32_BLOB(2))",
    "CREATE INDEX near ON e(libsql_vector_idx(v))",
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200) INSERT INTO e SELECT i, vector32(json_array(1, i)) FROM n",
  ]);
  const nearest = "SELECT id FROM vector_top_k('near', '[1, 20]', 1)";
  const answer = await post(server.url, "/db/query", [nearest, "SELECT vector_distance_l2('[0, 0]', '[3, 4]')"]);
  expect(JSON.parse(answer).results).toMatchObject([{ values: [[20]] }, { values: [[5]] }]);
});
