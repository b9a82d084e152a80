import { strict as assert } from "node:assert";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { Hono } from "hono";
import { mount } from "hono/mount";
import {
  createOpen,
  type Database,
  type Open,
  type OpenOptions,
  type SqlInput,
} from "../../../src/core/library/mod.ts";
import type { RuntimePorts } from "../../../src/core/ports/mod.ts";
import { freePort } from "../../support/free-port.ts";
import { echoesDuring } from "./echoes.ts";
import { remainingFiles } from "./open-files.ts";
import type { Cases } from "./verdicts.ts";

/** Runs `use` with a new database in memory. */
export async function withDatabase(open: Open, use: (db: Database) => Promise<void>): Promise<void> {
  const db = await open({ memory: true, withoutClusterKey: true });
  try {
    await use(db);
  } finally {
    await db.close();
  }
}

/** Returns ports that count the timers and threads of a program, and refuse to take its process over. */
function countedPorts(ports: RuntimePorts): { readonly counted: RuntimePorts; left(): readonly number[] } {
  const timers = new Set<object>();
  const threads = new Set<object>();
  const refuse = (): never => assert.fail("the process belongs to the program");
  const counted: RuntimePorts = {
    ...ports,
    process: {
      ...ports.process,
      onSignal: refuse,
      onUncaught: refuse,
      exit: refuse,
      writeOut: refuse,
      writeError: refuse,
      sendOut: refuse,
      writeLog: refuse,
    },
    timers: {
      ...ports.timers,
      after(delayMs, run) {
        const timer = {};
        timers.add(timer);
        const cancel = ports.timers.after(delayMs, () => {
          timers.delete(timer);
          run();
        });
        return () => {
          timers.delete(timer);
          cancel();
        };
      },
    },
    workers: {
      start(role, data, events) {
        const thread = {};
        threads.add(thread);
        const exit = (error: string | null): void => {
          threads.delete(thread);
          events.exit(error);
        };
        return ports.workers.start(role, data, { message: (message) => events.message(message), exit });
      },
    },
  };
  return { counted, left: () => [timers.size, threads.size] };
}

export const libraryCases = (open: Open, ports: RuntimePorts, tempDir: string): Cases => ({
  "the library returns bound values with their types unchanged": () =>
    withDatabase(open, async (db) => {
      await db.execute("CREATE TABLE foo(id INTEGER PRIMARY KEY, value)");
      const values = [null, 7, 1.5, 2n ** 62n, "Zoë's \u0000", new Uint8Array([0, 255]), new Uint8Array(0)];
      for (const value of values) await db.execute("INSERT INTO foo(value) VALUES(?)", value);
      const rows = await db.query<{ value: unknown }>("SELECT value FROM foo ORDER BY id");
      assert.deepEqual(
        rows.map(({ value }) => value),
        values,
      );
      const named = await db.execute("UPDATE foo SET value = :value WHERE id <= $least", { value: true, $least: 2 });
      assert.deepEqual(named, { rowsAffected: 2, lastInsertId: null });
      const returned = await db.query("INSERT INTO foo(value) VALUES(?) RETURNING id, typeof(value) AS type", 8n);
      assert.deepEqual(returned, [{ id: 8, type: "integer" }]);
      const long = await db.query<{ n: number }>(
        "WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM t WHERE n < 100000) SELECT n FROM t",
      );
      assert.equal(long.at(-1)?.n, 100_000);
    }),
  "a caller can modify its BLOBs and parameter objects right after a call without affecting it": () =>
    withDatabase(open, async (db) => {
      await db.execute("CREATE TABLE foo(blob)");
      const blob = new Uint8Array(1);
      const named = { blob };
      const reads = Array.from({ length: 200 }, (_, id) => {
        blob[0] = id;
        return db.query("SELECT ? AS blob", blob);
      });
      const inserted = db.query("INSERT INTO foo VALUES(:blob) RETURNING blob", named);
      named.blob = new Uint8Array(2);
      const rows = await Promise.all([...reads, inserted]);
      const expected = [...reads.keys(), 199].map((id) => ({ blob: new Uint8Array([id]) }));
      assert.deepEqual(rows.flat(), expected);
    }),
  "db.query sees every earlier write, and returns the same rows as a query in a transaction": async () => {
    const db = await open({ dir: join(tempDir, "reads") });
    await db.execute("CREATE TABLE foo(id INTEGER PRIMARY KEY, value)");
    for (let id = 1; id <= 40; id++) {
      const inserted = await db.execute("INSERT INTO foo VALUES(:id, :value)", { id, value: `value ${id}` });
      assert.deepEqual(inserted, { rowsAffected: 1, lastInsertId: id });
      const ignored = await db.execute("INSERT OR IGNORE INTO foo VALUES(?, NULL)", id);
      assert.deepEqual(ignored, { rowsAffected: 0, lastInsertId: null });
      assert.deepEqual(await db.query("SELECT value FROM foo WHERE id = :id", { id }), [{ value: `value ${id}` }]);
    }
    await db.execute("ALTER TABLE foo ADD COLUMN more DEFAULT 9e999");
    const reads: readonly (readonly [string, ...SqlInput[]])[] = [
      ["SELECT * FROM foo WHERE id > $least", 38],
      ["SELECT ? AS a, ? AS a, ?3 AS b, typeof(?3) AS type", "\ufeffé\u0000", 1, -(2n ** 63n)],
      ["SELECT typeof(?) AS type, ? AS real, x'00ff' AS blob, 1 AS __proto__", 2 ** 53, 0.1],
      ["SELECT count(*) AS n, max(value) AS most FROM foo;  "],
      ["PRAGMA table_info(foo)"],
      ["EXPLAIN QUERY PLAN SELECT * FROM foo WHERE id = 1"],
      ["SELECT 1 WHERE 0 -- nothing"],
    ];
    await db.transaction(async (tx) => {
      for (const read of reads) assert.deepEqual(await db.query(...read), await tx.query(...read), read[0]);
    }, "readonly");
    for (const values of [[], [1, 2], [{ id: 1, other: 2 }], [2n ** 63n]] as const)
      await assert.rejects(db.query("SELECT * FROM foo WHERE id = :id", ...values), `${values.length}`);
    await db.close();
  },
  "the library rejects SQL errors and invalid arguments with an error code": () =>
    withDatabase(open, async (db) => {
      await db.execute("CREATE TABLE foo(name TEXT UNIQUE)");
      await db.execute("INSERT INTO foo VALUES('fiona')");
      const unique = {
        code: "SQLITE_CONSTRAINT",
        extendedCode: "SQLITE_CONSTRAINT_UNIQUE",
        message: "UNIQUE constraint failed: foo.name",
      };
      // After a few writes the main thread takes over.
      for (let attempt = 0; attempt < 20; attempt++)
        await assert.rejects(db.execute("INSERT INTO foo VALUES('fiona')"), unique);
      await assert.rejects(db.query("SELECT * FROM bar"), { code: "SQLITE_UNKNOWN", message: "no such table: bar" });
      await assert.rejects(db.execute("DELETE FROM foo; DELETE FROM foo"), { code: "SQL_MANY_STATEMENTS" });
      await assert.rejects(db.execute("BEGIN"), { code: "TRANSACTION_UNSUPPORTED", message: /use transaction\(\)/ });
      for (const value of [Number.NaN, 2n ** 63n, new Date(), ["fiona"], undefined])
        await assert.rejects(db.execute("INSERT INTO foo VALUES(?)", value as SqlInput), {
          name: "TypeError",
          code: "ARGS_INVALID",
        });
      await assert.rejects(db.changes({ since: -1 })[Symbol.asyncIterator]().next(), { code: "ARGS_INVALID" });
      // `Object` returns `any`: JavaScript callers have no type checker to catch this.
      const changes = db.changes({ tables: Object("foo") });
      await assert.rejects(changes[Symbol.asyncIterator]().next(), {
        code: "ARGS_INVALID",
        message: /must be an array/,
      });
      const batch = db.batch([Object({ sql: "DELETE FROM foo", args: [] })]);
      await assert.rejects(batch, { code: "ARGS_INVALID", message: /is an array/ });
      const wrong = Object({ sql: "DELETE FROM foo", args: [] });
      for (const call of [
        () => db.execute(wrong),
        () => db.query(wrong),
        () => db.batch(wrong),
        () => db.transaction(wrong),
      ])
        await assert.rejects(call, { code: "ARGS_INVALID", message: /must be/ });
      assert.deepEqual(await db.query("SELECT count(*) AS n FROM foo"), [{ n: 1 }]);
    }),
  "a constraint error has its extended code in execute, query, batch and transaction": () =>
    withDatabase(open, async (db) => {
      await db.batch([
        "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT UNIQUE NOT NULL CHECK(name <> ''))",
        "CREATE TABLE bar(foo REFERENCES foo, later REFERENCES foo DEFERRABLE INITIALLY DEFERRED)",
        "INSERT INTO foo VALUES(1, 'fiona')",
      ]);
      const faults = {
        "INSERT INTO foo VALUES(1, 'zoe')": "PRIMARYKEY",
        "INSERT INTO foo VALUES(2, 'fiona')": "UNIQUE",
        "INSERT INTO foo VALUES(2, NULL)": "NOTNULL",
        "INSERT INTO foo VALUES(2, '')": "CHECK",
        "INSERT INTO bar VALUES(2, NULL)": "FOREIGNKEY",
        "INSERT INTO bar VALUES(NULL, 2)": "FOREIGNKEY",
      };
      for (const [sql, name] of Object.entries(faults)) {
        const error = { code: "SQLITE_CONSTRAINT", extendedCode: `SQLITE_CONSTRAINT_${name}` };
        await assert.rejects(db.execute(sql), error);
        await assert.rejects(db.query(`${sql} RETURNING 1`), error);
        await assert.rejects(db.batch([sql]), error);
        await assert.rejects(
          db.transaction((tx) => tx.execute(sql)),
          error,
        );
      }
      await assert.rejects(db.query("SELECT * FROM nothing"), ({ extendedCode }) => extendedCode === undefined);
    }),
  "db.transaction commits all of its statements or none": () =>
    withDatabase(open, async (db) => {
      await db.execute("CREATE TABLE foo(name TEXT UNIQUE)");
      const count = async (): Promise<unknown> =>
        (await db.query<{ n: number }>("SELECT count(*) AS n FROM foo"))[0]?.n;
      const inside = await db.transaction(async (tx) => {
        await Promise.all(["a", "b"].map((name) => tx.execute("INSERT INTO foo VALUES(?)", name)));
        assert.equal(await count(), 0);
        await assert.rejects(
          async function insertAgain() {
            await tx.execute("INSERT INTO foo VALUES('a')");
          },
          { code: "SQLITE_CONSTRAINT", stack: /^.*\n +at (async )?insertAgain/ },
        );
        return tx.query("SELECT name FROM foo ORDER BY name");
      });
      assert.deepEqual(inside, [{ name: "a" }, { name: "b" }]);
      assert.equal(await count(), 2);
      const failing = db.transaction(async (tx) => {
        await tx.execute("DELETE FROM foo");
        throw new Error("the program's own");
      });
      await assert.rejects(failing, { message: "the program's own" });
      await db.transaction(async (tx) => {
        await tx.execute("DELETE FROM foo");
        await tx.execute("ROLLBACK");
        await assert.rejects(tx.execute("DELETE FROM foo"), { code: "TRANSACTION_CLOSED" });
      });
      const rolledBack = db.transaction(async (tx) => {
        await tx.execute("INSERT OR ROLLBACK INTO foo SELECT * FROM foo").catch(() => undefined);
      });
      await assert.rejects(rolledBack, { code: "TRANSACTION_CLOSED", message: /UNIQUE constraint failed/ });
      await assert.rejects(
        db.transaction(async () => 1, "write" as "deferred"),
        { code: "ARGS_INVALID" },
      );
      const reading = db.transaction((tx) => tx.execute("DELETE FROM foo"), "readonly");
      await assert.rejects(reading, { code: "SQLITE_READONLY" });
      assert.equal(await count(), 2);
      const counting = db.transaction(async (tx) => {
        const [row] = await tx.query<{ n: number }>("SELECT count(*) AS n FROM foo");
        await tx.execute("INSERT INTO foo VALUES(?)", `${row?.n}`);
      });
      await Promise.all([counting, db.execute("INSERT INTO foo VALUES('c')")]);
      assert.equal(await count(), 4);
    }),
  "a library call with an explicit idempotency key is applied once": () =>
    withDatabase(open, async (db) => {
      await db.exec("CREATE TABLE foo(n)");
      const insert = "INSERT INTO foo VALUES(1) RETURNING rowid";
      const calls: readonly ((key: string) => Promise<unknown>)[] = [
        (key) => db.batch([insert], { key }),
        (key) => db.exec(insert, { key }),
        (key) => db.query(insert, { key }),
        (key) => db.execute("INSERT INTO foo VALUES(?)", 1, { key }),
        (key) => db.execute("INSERT INTO foo VALUES(:key)", { key: 1 }, { key }),
        async (key) => {
          for await (const row of db.iterate(insert, { key })) assert.deepEqual(row, { rowid: 6 });
        },
      ];
      for (const [n, call] of calls.entries()) {
        assert.deepEqual(await call(`"ü${n}`), await call(`"ü${n}`));
        await assert.rejects(db.exec("DELETE FROM foo", { key: `"ü${n}` }), { code: "IDEMPOTENCY_KEY_REUSED" });
        for (const key of ["", "k".repeat(256)]) await assert.rejects(call(key), { code: "ARGS_INVALID" });
      }
      await assert.rejects(
        db.transaction((tx) => tx.execute(insert, { key: "k" })),
        { code: "ARGS_INVALID" },
      );
      assert.deepEqual(await db.query("SELECT count(*) || :key AS n FROM foo", { key: " rows" }), [{ n: "6 rows" }]);
    }),
  "db.transaction queues calls beyond the node's limit of open transactions": () =>
    withDatabase(open, async (db) => {
      await db.execute("CREATE TABLE foo(id INTEGER PRIMARY KEY, value)");
      const write = (value: number): Promise<unknown> =>
        db.transaction((tx) => tx.execute("INSERT INTO foo(value) VALUES(?)", value));
      await Promise.all(Array.from({ length: 300 }, (_, value) => write(value)));
      assert.deepEqual(await db.query("SELECT count(*) AS n FROM foo WHERE value = id - 1"), [{ n: 300 }]);
    }),
  "db.batch commits all of its statements or none": () =>
    withDatabase(open, async (db) => {
      const results = await db.batch([
        "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT UNIQUE)",
        ["INSERT INTO foo(name) VALUES(?), (?)", "a", "b"],
        ["SELECT name FROM foo WHERE id = :id", { id: 2 }],
      ]);
      assert.deepEqual(results.slice(1), [
        { rowsAffected: 2, lastInsertId: 2, rows: [] },
        { rowsAffected: 0, lastInsertId: null, rows: [{ name: "b" }] },
      ]);
      const failing = db.batch(["DELETE FROM foo", "INSERT INTO foo VALUES(1, 'c')", "INSERT INTO foo VALUES(2, 'c')"]);
      await assert.rejects(failing, { code: "SQLITE_CONSTRAINT", message: "UNIQUE constraint failed: foo.name" });
      await assert.rejects(db.batch(["DELETE FROM foo", "COMMIT", "SELECT 1"]), { code: "TRANSACTION_UNSUPPORTED" });
      assert.deepEqual(await db.batch([]), []);
      assert.deepEqual(await db.query("SELECT count(*) AS n FROM foo"), [{ n: 2 }]);
    }),
  "db.exec runs a script of several statements": () =>
    withDatabase(open, async (db) => {
      await db.exec(`CREATE TABLE foo(id INTEGER PRIMARY KEY); -- a comment;
        CREATE TRIGGER more AFTER INSERT ON foo WHEN new.id < 3 BEGIN INSERT INTO foo VALUES(new.id + 1); END;
        PRAGMA foreign_keys = OFF; BEGIN; INSERT INTO foo VALUES(1); COMMIT; -- the end`);
      const count = async (): Promise<unknown> => (await db.query("SELECT count(*) AS n FROM foo"))[0]?.n;
      assert.equal(await count(), 1 + 1);
      await assert.rejects(db.exec("DELETE FROM foo; DELETE FROM bar"), { message: "no such table: bar" });
      assert.equal(await count(), 0);
      const insert = "INSERT INTO foo VALUES(3); INSERT INTO foo VALUES(4)";
      await assert.rejects(db.exec(`BEGIN; ${insert}`), { code: "TRANSACTION_UNSUPPORTED" });
      await assert.rejects(
        db.transaction((tx) => tx.exec(`${insert}; INSERT INTO foo VALUES(3)`)),
        { code: "SQLITE_CONSTRAINT" },
      );
      assert.equal(await count(), 0);
      await db.transaction((tx) => tx.exec(insert));
      await db.exec("");
      assert.equal(await count(), 2);
      assert.deepEqual(await db.query("PRAGMA foreign_keys"), [{ foreign_keys: 1 }]);
    }),
  "db.iterate streams rows, and stops on an abort signal or when the database closes": async () => {
    const db = await open({ dir: join(tempDir, "rows") });
    const numbers = (count: number): string =>
      `WITH RECURSIVE t(n) AS (SELECT ? UNION ALL SELECT n + 1 FROM t WHERE n < ${count}) SELECT n, NULL AS __proto__ FROM t`;
    await db.exec("CREATE TABLE foo(n)");
    let sum = 0;
    for await (const { n } of db.iterate<{ n: number }>(numbers(20_000), 1)) {
      sum += n;
      if (n % 10_000 === 0) await db.execute("INSERT INTO foo VALUES(?)", n);
    }
    assert.equal(sum, (20_000 * 20_001) / 2);
    for await (const row of db.iterate("INSERT INTO foo VALUES(?) RETURNING n", 5)) assert.deepEqual(row, { n: 5 });
    assert.deepEqual(await db.query("SELECT count(*) AS n FROM foo"), [{ n: 3 }]);
    const read = async (sql: string, seen: () => void, signal?: AbortSignal): Promise<void> => {
      for await (const _ of db.iterate(sql, { signal })) seen();
    };
    const ignore = (): void => undefined;
    await assert.rejects(read("SELECT * FROM bar", ignore), { message: "no such table: bar" });
    const endless = numbers(1e12).replace("?", "1");
    const stop = new AbortController();
    await assert.rejects(
      read(endless, () => stop.abort(), stop.signal),
      { name: "AbortError" },
    );
    let closed: Promise<void> | undefined;
    const closing = read(endless, () => {
      closed ??= db.close();
    });
    await assert.rejects(closing, { code: "CLOSED" });
    await closed;
  },
  "a long db.iterate on the main thread yields, so that an abort signal can stop it": () =>
    withDatabase(open, async (db) => {
      const stop = new AbortController();
      setTimeout(() => stop.abort(), 1);
      const numbers =
        "WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM t WHERE n < 1000000) SELECT n FROM t";
      const read = async (signal: AbortSignal, seen: () => void): Promise<void> => {
        for await (const _ of db.iterate(numbers, { signal })) seen();
      };
      await assert.rejects(
        read(stop.signal, () => undefined),
        { name: "AbortError" },
      );
      const first = new AbortController();
      let rows = 0;
      const reading = read(first.signal, () => {
        rows++;
        first.abort();
      });
      await assert.rejects(reading, { name: "AbortError" });
      assert.equal(rows, 1);
    }),
  "opening a directory twice shares one node until the last handle is closed": async () => {
    const dir = join(tempDir, "shared");
    const [first, second] = await Promise.all([open({ dir }), open({ dir: `${dir}/../shared` })]);
    await first.execute("CREATE TABLE foo(x)");
    const events = first.changes()[Symbol.asyncIterator]();
    assert.equal((await events.next()).value.type, "position");
    await first.close();
    assert.equal((await events.next()).done, true);
    await assert.rejects(first.query("SELECT 1"), { code: "CLOSED" });
    await second.execute("INSERT INTO foo VALUES(1)");
    const [, third] = await Promise.all([second.close(), delay(1).then(() => open({ dir }))]);
    assert.deepEqual(await third.query("SELECT x FROM foo"), [{ x: 1 }]);
    await third.close();
    // A directory accepts different options only while no node has it open.
    await (await open({ dir, readers: 3 })).close();
  },

  "two embedded databases are independent, and an open directory can't be reopened with other options": async () => {
    const [one, two] = [join(tempDir, "one"), join(tempDir, "two")];
    const [first, second] = await Promise.all([open({ dir: one }), open({ dir: two })]);
    await first.execute("CREATE TABLE foo(x)");
    await assert.rejects(second.query("SELECT * FROM foo"), { message: "no such table: foo" });
    async function openAgain() {
      await open({ dir: one, readers: 3 });
    }
    const inUse = { code: "OPEN_FAILED", message: /in use/, stack: /^.*\n +at (async )?openAgain/ };
    await assert.rejects(openAgain(), inUse);
    for (const options of [undefined, null, {}, { dir: null }, { dir: one, memory: true }, { memory: true, colour: 1 }])
      await assert.rejects(open(options as OpenOptions), { code: "OPEN_FAILED" });
    const writes = Array.from({ length: 50 }, (_, x) => first.execute("INSERT INTO foo VALUES(?)", x));
    await Promise.all([first.close(), first.close(), second.close()]);
    assert.equal((await Promise.all(writes)).length, 50);
    await assert.rejects(first.query("SELECT 1"), { code: "CLOSED" });
    const again = await open({ dir: one });
    assert.deepEqual(await again.query("SELECT count(*) AS n FROM foo"), [{ n: 50 }]);
    await again.close();
  },
  "an application's sockets are served during a loop of reads": () =>
    withDatabase(open, async (db) => {
      await db.query("SELECT 1");
      const echoes = await echoesDuring(async () => {
        for (let slice = 0; slice < 40; slice++)
          for (const endMs = performance.now() + 10; performance.now() < endMs;) await db.query("SELECT 1");
      });
      assert.ok(echoes > 4, `${echoes} echoes`);
    }),
  "db.close releases all timers, threads and files, even with an open transaction": async () => {
    const { counted, left } = countedPorts(ports);
    const dirs: string[] = [];
    const openCounted = createOpen(
      counted,
      {
        tmpdir,
        rmSync,
        mkdtempSync(prefix) {
          const directory = mkdtempSync(prefix);
          dirs.push(directory);
          return directory;
        },
      },
      fetch,
    );
    const files: (readonly string[])[] = [];
    for (let run = 0; run < 2; run++) {
      const db = await openCounted({ memory: true });
      await db.execute("CREATE TABLE foo(x)");
      const begun = Promise.withResolvers<void>();
      const open = db.transaction(async (tx) => {
        await tx.execute("INSERT INTO foo VALUES(1)");
        begun.resolve();
        await db.close();
        await tx.execute("INSERT INTO foo VALUES(2)");
      });
      open.catch(() => undefined);
      await begun.promise;
      await db.close();
      await assert.rejects(open, { code: "CLOSED" });
      assert.deepEqual(left(), [0, 0]);
      files.push(await remainingFiles(dirs[run] ?? ""));
    }
    assert.deepEqual(files[1], files[0]);
    assert.deepEqual(dirs.map(existsSync), [false, false]);
  },
  "three embedded nodes form a cluster, and one of them also serves the HTTP API": async () => {
    const [firstRaft, secondRaft, thirdRaft, http] = await Promise.all([
      freePort(),
      freePort(),
      freePort(),
      freePort(),
    ]);
    const member = (port: number, more: OpenOptions): Promise<Database> =>
      open({ dir: join(tempDir, `member-${port}`), raftAddr: `127.0.0.1:${port}`, ...more });
    // Without `raftAddr` a member has the address of the flag. Another program may have this port.
    const joining = { join: [`127.0.0.1:${firstRaft}`], joinAttempts: 1, joinInterval: "10ms" };
    await assert.rejects(open({ memory: true, ...joining }), {
      message: /clustering failure|listen on localhost:4002/,
    });
    await assert.rejects(member(firstRaft, { joinInterval: "soon" }), {
      code: "OPEN_FAILED",
      message: /for joinInterval: parse error/,
    });
    const nativeResponse = Response;
    const first = await member(firstRaft, { httpAddr: `127.0.0.1:${http}`, withoutClusterKey: true });
    await assert.rejects(open({ memory: true, httpAddr: `127.0.0.1:${http}` }), {
      code: "OPEN_FAILED",
      message: /choose another one with httpAddr$/,
    });
    const joined = [`127.0.0.1:${firstRaft}`];
    const others = await Promise.all([member(secondRaft, { join: joined }), member(thirdRaft, { join: joined })]);
    const [second, third] = others;
    assert.ok(second && third);
    await second.execute("CREATE TABLE foo(name TEXT UNIQUE)");
    await second.transaction((tx) => tx.execute("INSERT INTO foo VALUES('fiona')"));
    assert.deepEqual(await third.query("SELECT * FROM foo"), [{ name: "fiona" }]);
    const unique = { code: "SQLITE_CONSTRAINT", extendedCode: "SQLITE_CONSTRAINT_UNIQUE" };
    for (const db of [first, second]) await assert.rejects(db.execute("INSERT INTO foo VALUES('fiona')"), unique);
    const served = await fetch(`http://127.0.0.1:${http}/db/query?q=SELECT+name+FROM+foo`);
    assert.match(await served.text(), /"values":\[\["fiona"\]\]/);
    // The program's own server may offer it beside the port. Those of Bun and Deno accept only their own `Response`.
    if ("Bun" in globalThis || "Deno" in globalThis) assert.equal(Response, nativeResponse);
    const [path, body] = ["/db/query?q=SELECT+1", '["SELECT 1"]'];
    for (const asked of [path, `http://localhost${path}`, new URL(path, "http://a"), new Request(`http://a${path}`)])
      assert.equal((await first.fetch(asked)).status, 200);
    const headers = { "content-type": "application/json" };
    const posted = await first.fetch("/db/query", { method: "POST", headers, body });
    assert.equal(await posted.text(), '{"results":[{"columns":["1"],"types":["integer"],"values":[[1]]}]}');
    await first.close();
    assert.deepEqual(await third.query("SELECT * FROM foo"), [{ name: "fiona" }]);
    await third.close();
    await second.close();
  },
  "db.changes yields committed changes until the database is closed": () =>
    withDatabase(open, async (db) => {
      await db.execute("CREATE TABLE foo(id INTEGER PRIMARY KEY, after)");
      const seen: unknown[] = [];
      for await (const event of db.changes({ tables: ["foo"] })) {
        if (event.type === "position" && seen.length === 0)
          await db.execute("INSERT INTO foo(after) VALUES(?), (?)", new Uint8Array([7]), 2n ** 60n);
        if (event.type !== "commit") continue;
        seen.push(...event.events.map(({ op, after }) => [op, after]));
        db.close();
      }
      const rows = [new Uint8Array([7]), 2n ** 60n].map((after, place) => ["INSERT", { id: place + 1, after }]);
      assert.deepEqual(seen, rows);
      await assert.rejects(db.changes()[Symbol.asyncIterator]().next(), { code: "CLOSED" });
    }),
  "an abort signal ends db.changes": () =>
    withDatabase(open, async (db) => {
      const stop = new AbortController();
      const following = (async () => {
        for await (const { type } of db.changes({ signal: stop.signal })) if (type === "position") stop.abort();
      })();
      await assert.rejects(following, { name: "AbortError" });
      await assert.rejects(db.changes({ signal: stop.signal })[Symbol.asyncIterator]().next(), { name: "AbortError" });
    }),
  "an abort signal cancels and rolls back a running statement without affecting later ones": async () => {
    const db = await open({ dir: join(tempDir, "signals") });
    await db.execute("CREATE TABLE foo(n)");
    // Starts its thread, so that later a statement is already running when it is stopped.
    await db.transaction((tx) => tx.query("SELECT 1"));
    const endless = "WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM t) SELECT count(*) AS n FROM t";
    const calls: readonly ((signal: AbortSignal) => Promise<unknown>)[] = [
      (signal) => db.query(endless, { signal }),
      (signal) => db.query(`${endless} WHERE n <> :n`, { n: 0 }, { signal }),
      (signal) => db.execute(`INSERT INTO foo ${endless} WHERE n <> ?`, 0, { signal }),
      (signal) => db.batch(["INSERT INTO foo VALUES(0)", `INSERT INTO foo ${endless}`], { signal }),
      (signal) =>
        db.transaction(async (tx) => {
          await tx.execute("INSERT INTO foo VALUES(0)");
          // The program goes on, but its transaction can't.
          await tx.query(endless, { signal }).catch(() => undefined);
        }),
    ];
    for (const call of calls) {
      const stop = new AbortController();
      const reason = new Error("enough");
      setTimeout(() => stop.abort(reason), 50);
      await assert.rejects(call(stop.signal), reason);
      await assert.rejects(call(stop.signal), reason);
      // This has to wait for the end of a write before it.
      await db.execute("INSERT INTO foo VALUES(?)", 1, { signal: undefined });
    }
    assert.deepEqual(await db.query("SELECT sum(n) AS sum, count(*) AS n FROM foo"), [{ sum: 5, n: 5 }]);
    await db.close();
  },
  "an application's worker thread can open its own embedded database": async () => {
    const [workerData] = ports.process.runtime.split(" ");
    const worker = new Worker(new URL("./library-worker.ts", import.meta.url), { workerData });
    const messages: unknown[] = [];
    worker.on("message", (message) => messages.push(message));
    await once(worker, "exit");
    // `node --watch` sends messages of its own.
    assert.deepEqual(messages.filter(Array.isArray), [[{ one: 1 }]]);
  },
  "the embedded database works while a test has replaced the global timers with fakes": async () => {
    const { setTimeout, setImmediate, performance } = globalThis;
    const still = (): number => 0;
    const stopped = { setTimeout: still, setImmediate: still, performance: { now: still } };
    Object.assign(globalThis, stopped);
    try {
      const db = await open({ memory: true });
      await db.execute("CREATE TABLE foo(x)");
      await db.transaction((tx) => tx.execute("INSERT INTO foo VALUES(1)"));
      await db.close();
    } finally {
      Object.assign(globalThis, { setTimeout, setImmediate, performance });
    }
  },
  "an exception in the log callback doesn't break the embedded database": async () => {
    const unhandled = once(process, "unhandledRejection");
    let lines = 0;
    const log = (): void => {
      if (++lines === 1) throw new Error("the log is broken");
    };
    const db = await open({ memory: true, log });
    const [error] = await unhandled;
    assert.equal(error.message, "the log is broken");
    await db.execute("CREATE TABLE foo(x)");
    await db.close();
  },
  "a Hono app can mount the database's HTTP API under a path prefix": () =>
    withDatabase(open, async (db) => {
      const app = new Hono().all("/quolite/*", mount(db.fetch));
      const request = {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: '["CREATE TABLE foo(x)"]',
      };
      assert.equal(await (await app.request("/quolite/db/execute", request)).text(), '{"results":[{}]}');
      assert.deepEqual(await db.query("SELECT * FROM foo"), []);
      // Relative, since the database does not know the path before it.
      assert.equal((await app.request("/quolite/")).headers.get("location"), "console/");
      assert.match(await (await app.request("/quolite/openapi.json")).text(), /^\{"openapi":"3\.1\.0"/);
      await db.close();
      assert.equal((await app.request("/quolite/db/query?q=SELECT+1")).status, 503);
    }),
  "db.fetch neither modifies nor detaches the caller's request body": () =>
    withDatabase(open, async (db) => {
      const file = Buffer.from(await (await db.fetch("/db/backup")).arrayBuffer());
      const sql = new TextEncoder().encode('["SELECT 1"]');
      const type = { "content-type": "application/json" };
      for (const [path, bytes, headers] of [
        ["/db/load", file, {}],
        ["/db/query", sql, type],
      ] as const) {
        const copy = Buffer.from(bytes);
        const body = new Blob([bytes]).stream();
        const asked = new Request(`http://localhost${path}`, { method: "POST", headers, body, duplex: "half" });
        const again = asked.clone();
        assert.equal((await db.fetch(asked)).status, 200);
        assert.deepEqual(Buffer.from(await again.arrayBuffer()), copy);
        const own = ReadableStream.from([bytes]);
        assert.equal((await db.fetch(path, { method: "POST", headers, body: own, duplex: "half" })).status, 200);
        assert.deepEqual(Buffer.from(bytes), copy);
      }
    }),
});
