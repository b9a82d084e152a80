import { expect, onTestFinished, test } from "vitest";
import { generateStatement, Rng, schema } from "../../support/generated-sql.ts";
import { post, startNode } from "../../support/node-fixture.ts";
import { anyRuntime, firstSeed as seed } from "../../support/tier.ts";
import { PlainSqlite } from "./plain-sqlite.ts";

const statementsPerRequest = 25;
const requests = Number(process.env.QUOLITE_REQUESTS ?? "200");

test(`${requests * statementsPerRequest} generated statements (seed ${seed}) return the same results as plain SQLite, byte for byte`, async () => {
  const server = await startNode(anyRuntime);
  const plain = await PlainSqlite.create();
  onTestFinished(() => plain.close());
  const compare = async (statements: readonly string[]): Promise<void> => {
    const text = await post(server.url, "/db/request", statements);
    const entries = statements.map((sql) => plain.entry(sql));
    if (text === `{"results":[${entries.join(",")}]}`) return;
    // Compare entry by entry only now, for a short message.
    let at = `{"results":[`.length;
    for (const [index, entry] of entries.entries()) {
      expect(
        text.slice(at, at + entry.length),
        `statement: ${statements[index]}\nrest: ${text.slice(at, at + 300)}`,
      ).toBe(entry);
      at += entry.length + 1;
    }
    expect(text).toBe(`{"results":[${entries.join(",")}]}`);
  };
  await compare(schema);
  const rng = new Rng(seed);
  for (let request = 0; request < requests; request++) {
    // The first statement is a write, so that the whole request runs on the writer, like the plain connection.
    const first = `INSERT INTO log VALUES('request', ${request})`;
    await compare([first, ...Array.from({ length: statementsPerRequest - 1 }, () => generateStatement(rng))]);
  }
  // Few seeds produce an infinite value.
  await compare(["INSERT INTO log VALUES('infinite', 0) RETURNING -9e999", "SELECT 9e999", "SELECT count(*) FROM log"]);
  expect(plain.entry("SELECT count(*) FROM docs")).toMatch(/"values":\[\[[1-9]/);
});
