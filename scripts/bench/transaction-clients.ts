/** The databases and clients that `npm run bench -- transactions` compares, behind one interface. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { setTimeout as pause } from "node:timers/promises";
import type { Database, TransactionMode } from "../../src/core/client/mod.ts";
import { npmInstall } from "../../test/e2e/clients/packages.ts";
import { freePort } from "../../test/support/free-port.ts";
import { cachedDir } from "../../test/support/package-cache.ts";
import type { Run, Work } from "./transaction-workloads.ts";

export interface Client {
  /** Runs `work` until it has committed. */
  transaction(work: Work): Promise<void>;
  exec(script: string): Promise<unknown>;
  close(): unknown;
}

export interface Server {
  readonly url: string;
  cpuMs(): number;
  stop(): Promise<unknown>;
}

type Rows = Promise<{ readonly rows: readonly object[] }>;

interface Pg {
  Client: new (
    url: string,
  ) => { connect(): Promise<void>; query(sql: string, values?: number[]): Rows; end(): Promise<void> };
}

interface Libsql {
  createClient(options: { url: string }): {
    transaction(mode: "write"): Promise<{
      execute(statement: { sql: string; args: number[] }): Rows;
      commit(): Promise<void>;
      close(): void;
    }>;
    executeMultiple(script: string): Promise<void>;
    close(): void;
  };
}

/** Loads a module of a package that is installed once into the user's cache directory. */
async function load<T>(packageName: string, module: string): Promise<T> {
  const dir = await cachedDir(`bench-${packageName}`, (empty) => npmInstall(empty, [packageName]));
  return createRequire(join(dir, "index.js"))(module);
}

const firstValue = (rows: readonly object[]): unknown => Object.values(rows[0] ?? {})[0];

export function ownClient(db: Database, mode: TransactionMode): Client {
  return {
    transaction: (work) =>
      db.transaction((tx) => work(async (sql, ...values) => firstValue(await tx.query(sql, ...values))), mode),
    exec: (script) => db.exec(script),
    close: () => db.close(),
  };
}

export async function libsqlClient(url: string): Promise<Client> {
  const { createClient } = await load<Libsql>("@libsql/client@0.18.0", "@libsql/client/ws");
  const db = createClient({ url: url.replace("http", "ws") });
  return {
    async transaction(work) {
      for (;;) {
        const tx = await db.transaction("write");
        try {
          await work(async (sql, ...args) => firstValue((await tx.execute({ sql, args })).rows));
          return await tx.commit();
        } catch (error) {
          if (!String(Object(error).code).startsWith("SQLITE_BUSY")) throw error;
        } finally {
          tx.close();
        }
      }
    },
    exec: (script) => db.executeMultiple(script),
    close: () => db.close(),
  };
}

export function sqliteClient(dir: string): Client {
  const db = new DatabaseSync(join(dir, "sqlite.db"));
  db.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL");
  const prepared: Record<string, StatementSync> = {};
  const run: Run = async (sql, ...values) => {
    prepared[sql] ??= db.prepare(sql);
    return firstValue(prepared[sql].all(...values));
  };
  let last = Promise.resolve();
  return {
    transaction(work) {
      last = last.then(async () => {
        await run("BEGIN IMMEDIATE");
        await work(run);
        await run("COMMIT");
      });
      return last;
    },
    exec: async (script) => db.exec(script),
    close: () => db.close(),
  };
}

export async function postgresClient(url: string): Promise<Client> {
  const db = new (await load<Pg>("pg@8.16.3", "pg")).Client(url);
  await db.connect();
  const numbered: Record<string, string> = {};
  const run: Run = async (sql, ...values) => {
    numbered[sql] ??= sql.split("?").reduce((text, part, place) => `${text}$${place}${part}`);
    return firstValue((await db.query(numbered[sql], values)).rows);
  };
  return {
    async transaction(work) {
      for (;;) {
        await db.query("BEGIN ISOLATION LEVEL SERIALIZABLE");
        try {
          await work(run);
          await db.query("COMMIT");
          return;
        } catch (error) {
          // Class 40 has serialization failures and deadlocks.
          if (!String(Object(error).code).startsWith("40")) throw error;
          await db.query("ROLLBACK");
        }
      }
    },
    exec: (script) => db.query(`${script}; ANALYZE`),
    close: () => db.end(),
  };
}

/** Returns the CPU time of a process and its children, living or not. */
function familyCpuMs(pid: string): number {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8")
      .replace(/^.*\) /s, "")
      .split(" ");
    const ownMs = fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks) * 10, 0);
    const children: string[] = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
    return children.reduce((sum, child) => sum + familyCpuMs(child), ownMs);
  } catch {
    // The process has just ended, or this is not Linux.
    return 0;
  }
}

/** Starts a private PostgreSQL with its default settings, which sync every commit. */
export async function startPostgres(dir: string): Promise<Server> {
  const debian = "/usr/lib/postgresql";
  const bin = existsSync(debian) ? join(debian, String(Math.max(...readdirSync(debian).map(Number))), "bin") : "";
  const id = (flag: string): number => Number(execFileSync("id", [flag, "postgres"]));
  // PostgreSQL refuses to run as root.
  const user = process.getuid?.() === 0 ? { uid: id("-u"), gid: id("-g") } : null;
  if (user !== null) chownSync(dir, user.uid, user.gid);
  const how = { ...user, cwd: dir };
  execFileSync(join(bin, "initdb"), ["-D", dir, "-U", "bench", "-A", "trust", "--no-sync", "--no-locale"], how);
  const port = String(await freePort());
  const flags = ["-D", dir, "-h", "127.0.0.1", "-p", port, "-k", ""];
  const child = spawn(join(bin, "postgres"), flags, { ...how, stdio: "ignore" });
  const ended = once(child, "exit");
  const stop = (): Promise<unknown> => {
    child.kill("SIGQUIT");
    return ended;
  };
  process.prependOnceListener("exit", stop);
  const url = `postgres://bench@127.0.0.1:${port}/postgres`;
  for (let attempts = 1; ; attempts++) {
    try {
      await (await postgresClient(url)).close();
      return { url, cpuMs: () => familyCpuMs(String(child.pid)), stop };
    } catch (error) {
      const isStarting = ["ECONNREFUSED", "57P03"].includes(Object(error).code);
      if (!isStarting || attempts === 300) throw error;
      await pause(100);
    }
  }
}
