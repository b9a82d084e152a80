import { expect, test } from "vitest";
import { database, rows, startSqlite } from "../../sql/sqlite/sqlite-fixture.ts";
import { FakeNode } from "./fake-node.ts";

test("/db/tables lists a user table that is named like an FTS5 shadow table, and counts its bytes separately", async () => {
  const { writer } = database(
    await startSqlite(),
    `CREATE TABLE search_content(id INTEGER PRIMARY KEY, body);
     CREATE VIRTUAL TABLE search USING fts5(body, content='search_content'); INSERT INTO search_content VALUES(1, 'a')`,
  );
  const node = new FakeNode({
    async submit({ body }) {
      const results = [{ values: rows(writer, JSON.parse(new TextDecoder().decode(body))[0][0]) }];
      return {
        type: "json",
        body: new TextEncoder().encode(JSON.stringify({ results })),
        failure: null,
        statements: 1,
      };
    },
  });
  expect(await (await node.get("/db/tables?bytes")).json()).toEqual({
    tables: [
      { name: "search", type: "virtual", rows: 1, rows_exact: true, bytes: 4 * 4096 },
      { name: "search_content", type: "table", rows: 1, rows_exact: true, bytes: 4096 },
    ],
  });
  writer.close();
});

test("/db/tables returns 503 when its whole read fails, as when the leader dies", async () => {
  const node = new FakeNode({ submit: async () => ({ type: "error", code: "FAILED", message: "the leader is gone" }) });
  const response = await node.get("/db/tables");
  expect([response.status, await response.text()]).toEqual([503, "the leader is gone\n"]);
});
