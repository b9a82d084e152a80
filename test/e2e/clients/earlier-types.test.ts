/** Programs that compiled against an earlier release still compile, as far as docs/versions.md promises. */
import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { application } from "./application.ts";

const head = `import type { LibSQLDatabase } from "drizzle-orm/libsql/driver-core";
  import type { SQLiteTransactionConfig } from "drizzle-orm/sqlite-core";
  import { type Database, type OpenOptions, open, type RemoteOptions, type Transaction, type TransactionMode } from "quolite";
  import { open as connect } from "quolite/client";
  import { drizzle } from "quolite/drizzle";
  declare const db: Database, tx: Transaction, mode: TransactionMode, options: RemoteOptions, config: SQLiteTransactionConfig;`;

const programs = {
  "0.1.0": `
    declare const own: LibSQLDatabase<Record<string, never>> & { $client: Database };
    let orm = drizzle(db);
    export const plain: typeof own = orm;
    orm = own;
    export const made = (): ReturnType<typeof drizzle<Record<string, never>>> => own;
    export const count: number = await orm.transaction(async (inside) => (await inside.all("SELECT 1")).length, config);
    export const stated: Parameters<typeof orm.transaction>[1] = config;

    export const ownTransaction: Transaction = {
      execute: async () => ({ rowsAffected: 0, lastInsertId: null }),
      query: async () => [],
      exec: async () => undefined,
    };
    export const narrow: Pick<Database, "query" | "close"> = { query: tx.query, close: async () => undefined };
    export const wrapped: Database = { ...db, close: async () => undefined };
    export const labels: Partial<Record<TransactionMode, string>> = { immediate: "", deferred: "", concurrent: "", readonly: "" };

    interface Settings extends RemoteOptions {
      readonly name: string;
    }
    export const secret: string | undefined = options.auth;
    export const openers: ((given: Settings) => Promise<Database>)[] = [open, connect];
    export const either = (given: OpenOptions | RemoteOptions): Promise<Database> => open(given);`,
  "0.2.0": `
    const orm = drizzle(db, { transactionMode: mode });
    export const one: number = await orm.transaction(async () => 1, { behavior: "parallel" });
    export const two: number = await orm.transaction(async () => 2, { behavior: mode });
    export const id: number = (await db.lock("a")).id + (await db.lease()).id;
    export const secret: string = (await db.tokens.create("a", { perms: [] })).secret;
    const rank: Record<TransactionMode, number> = { immediate: 1, deferred: 2, concurrent: 3, parallel: 4, readonly: 5 };
    export const ranked: number = rank[mode] + rank.parallel;
    export const isLocking = (): boolean => {
      if (mode === "immediate" || mode === "deferred") return true;
      return mode === "concurrent" || mode === "parallel" || mode === "readonly" ? false : (mode satisfies never);
    };`,
  today: `
    const renewing: RemoteOptions<import("quolite").AuthFunction> = { url: "", auth: async () => "" };
    await Promise.all([open(renewing), connect(renewing), open({ url: "", auth: () => "" })]);`,
};

/** Each line is an error. */
const mistakes = [
  'await open({ dir: "", auth: () => "" });',
  'await connect({ url: "", auth: () => ({ token: "" }) });',
  'await drizzle(db).transaction(async () => 1, { behavior: "fast" });',
];

test("programs written against each earlier release still pass the type checker", async ({ skip }) => {
  const tempDir = await application(["drizzle-orm@0.45.4"], "links").catch((error) =>
    skip(`Drizzle can't be had here: ${messageOf(error)}`),
  );
  onTestFinished(() => rmSync(tempDir, { recursive: true, force: true }));
  for (const [release, text] of Object.entries(programs)) writeFileSync(join(tempDir, `${release}.ts`), head + text);
  const strict = "--noEmit --strict --exactOptionalPropertyTypes --noUncheckedIndexedAccess --skipLibCheck";
  for (const [at, text] of mistakes.entries()) writeFileSync(join(tempDir, `mistake-${at}.ts`), head + text);
  const wrong = mistakes.map((_, at) => `mistake-${at}.ts`);
  const files = [...Object.keys(programs).map((release) => `${release}.ts`), ...wrong];
  const tsc = join(import.meta.dirname, "../../../node_modules/.bin/tsc");
  const options = ["--singleThreaded", ...strict.split(" "), "--target", "es2024", "--module", "nodenext", ...files];
  const { stdout } = spawnSync(tsc, options, { cwd: tempDir, encoding: "utf8" });
  expect([...new Set(stdout.match(/^\S.*?(?=\(|$)/gm))], stdout).toEqual(wrong);
});
