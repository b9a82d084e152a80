/** The shell and the library, with more data than all buffers and credits hold. */
import { createReadStream, rmSync } from "node:fs";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../support/packaged-library.ts";
import { type Row, RowCounter, schema, selectAll } from "./large-table.ts";
import type { Sweep } from "./sweep.ts";

/** The manual's advice for large imports, because Node's `fetch` waits only five minutes for a response. */
function fetchWithoutTimeout(url: string, init: RequestInit): Promise<Response> {
  const dispatch = (options: object, handler: object): boolean =>
    Reflect.get(globalThis, Symbol.for("undici.globalDispatcher.1")).dispatch(
      { ...options, headersTimeout: 0, bodyTimeout: 0 },
      handler,
    );
  return fetch(url, { ...init, dispatcher: { dispatch } } as RequestInit);
}

export function shellAndLibrary(sweep: Sweep): void {
  test("the shell restores, backs up, dumps and imports a large table", async () => {
    const { cluster, table } = sweep;
    const shell = async (name: string, rest: string) => sweep.peaks.check(name, await sweep.shell(`${name} ${rest}`));
    const path = sweep.path("shell.out");
    onTestFinished(() => rmSync(path, { force: true }));
    await cluster.clear();
    await shell(".restore", await table.file("sqlite"));
    await shell(".backup", path);
    table.expectInFile(path);
    await shell(".dump", path);
    await table.expectInText(createReadStream(path), "sql");
    await cluster.clear(...schema);
    await shell(".import", `${await table.file("csv")} t`);
    await cluster.expectEverywhere(table);
  });

  test.each(["embedded", "remote"])(
    "the %s library imports, streams the changes of, iterates over and backs up a large table",
    async (kind) => {
      const { cluster, table } = sweep;
      const dir = sweep.path("embedded");
      const root = await (kind === "remote"
        ? open({ url: cluster.follower.url, fetch: fetchWithoutTimeout })
        : open({ dir, changesKeep: 4e9 }));
      onTestFinished(async () => {
        await root.close();
        rmSync(dir, { recursive: true, force: true });
      });
      if (kind === "embedded" && cluster.database !== null) await root.databases.create(cluster.database);
      const db = cluster.database === null ? root : root.database(cluster.database);
      await db.batch(["DROP TABLE IF EXISTS t", ...schema]);
      const changes = db.changes({ tables: ["t"] })[Symbol.asyncIterator]();
      await changes.next();
      await db.import("t", Readable.toWeb(createReadStream(await table.file("csv"))) as ReadableStream<Uint8Array>);

      const [changed, iterated] = [new RowCounter(), new RowCounter()];
      for await (const event of { [Symbol.asyncIterator]: () => changes }) {
        expect(event.type).not.toBe("reset");
        if (event.type === "commit")
          for (const one of event.events) if ("after" in one) changed.add(one.after as unknown as Row);
        if (changed.count >= table.rows) break;
      }
      for await (const row of db.iterate<Row>(selectAll)) iterated.add(row);
      expect([changed.count, iterated.count]).toEqual([table.rows, table.rows]);
      const { body } = await root.fetch(`/db/backup${cluster.search()}`);
      table.expectInFile(await cluster.save(body ?? Readable.from([])));
    },
  );

  test("the shell exports a large result to a CSV file", async () => {
    const { cluster, tableInMemory } = sweep;
    const path = sweep.path("export.csv");
    await cluster.upload("leader", "load", await tableInMemory.file("sqlite"));
    await sweep.shell(".mode csv", `.once ${path}`, selectAll);
    await tableInMemory.expectInText(createReadStream(path), "csv");
  });
}
