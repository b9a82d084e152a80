import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { packageTypes } from "../../scripts/build/package-types.ts";
import { type Database, sql } from "../../src/core/client/mod.ts";
import { EmbeddedFleet } from "../support/embedded-fleet.ts";
import { keyFile } from "../support/fixed-key.ts";
import { open } from "../support/this-runtime.ts";

const published = packageTypes();

const examplesOf = (declarations = ""): readonly string[] =>
  Array.from(declarations.matchAll(/@example\n(.*?)\*\//gs), ([, code = ""]) => code.replace(/^ *\* /gm, "").trim());

test.each(Object.entries(published))("every function and method in %s.d.ts has an example that calls it", (_, text) => {
  // The members of `AggregateOptions` are callbacks.
  const callable =
    /(\/\*\*(?:(?!\*\/).)*\*\/\n)?^(?:export declare (?:const|function) (\w+)| {2}(?!step|inverse|result)(\w+)[(<]| {2}readonly (fetch):)/gms;
  const found = [...text.matchAll(callable)];
  expect(found).not.toEqual([]);
  for (const [, comment, declared, method, property] of found)
    expect(examplesOf(comment).join()).toMatch(new RegExp(`\\b${declared ?? method ?? property}[(<\`]`));
});

test.each(["library", "client"])("%s.d.ts and its examples compile", (name) => {
  const directory = mkdtempSync(join(tmpdir(), "quolite-examples-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const program = `import { type Database, type FunctionRegistry, open, sql } from "./${name}.js";
    declare const db: Database, registry: FunctionRegistry;
    {${examplesOf(published[name]).join("}\n{")}}`;
  writeFileSync(join(directory, `${name}.d.ts`), published[name] ?? "");
  writeFileSync(join(directory, "examples.mts"), program);
  const tsc = join(import.meta.dirname, "../../node_modules/typescript/bin/tsc");
  const options = ["--noEmit", "--strict", "--target", "es2024", "--module", "nodenext", "examples.mts"];
  expect(spawnSync(process.execPath, [tsc, ...options], { cwd: directory, encoding: "utf8" })).toMatchObject({
    status: 0,
    stdout: "",
  });
});

const runExample = (code: string, db: Database, log: (value: unknown) => void): Promise<void> =>
  new Function("db", "sql", "console", `return (async () => { ${code.replace(/<\{.*?\}>/, "")} })()`)(db, sql, { log });

test("the examples of the outbox run on a guest", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.execute("CREATE TABLE sales(item, at)");
  const till = await fleet.guest("till");
  for (const code of examplesOf(published.library))
    if (code.includes("db.outbox")) await runExample(code, till, () => {});
  expect(await till.query("SELECT item FROM sales")).toEqual([{ item: "tea" }]);
});

test.each(examplesOf(published.library).filter((code) => /\bdb\.(?!outbox)/.test(code)))(
  "the example in the published types runs without an error: %s",
  async (code) => {
    const schema = "CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT); INSERT INTO users VALUES (1, 'Ada')";
    const hasTokens = code.includes("db.tokens");
    const db = await open({ memory: true, schema, clusterKey: hasTokens ? keyFile : undefined });
    onTestFinished(() => db.close());
    await db.databases.create("acme");
    if (hasTokens) await db.tokens.create("reports", { perms: ["query"] });
    const printed: unknown[] = [];
    // Closing the database ends the examples that would loop forever.
    const log = (value: unknown): void => {
      printed.push(value);
      void db.close();
    };
    await runExample(code, db, log);
    expect(printed.length > 0).toBe(code.includes("console.log"));
  },
);
