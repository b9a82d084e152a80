/** An embedded read replica whose hub comes back with an earlier state of its disk. */
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { allRows, rowsOf, shows } from "../../support/embedded-fleet.ts";
import { freePort } from "../../support/free-port.ts";
import { valueInFile } from "../../support/saved-file.ts";
import { SlowLink } from "../../support/slow-link.ts";
import { open } from "../../support/this-runtime.ts";
import { firstInCi } from "../../support/variants.ts";

vi.setConfig({ testTimeout: 60_000 });

async function insert(db: Database, rows: readonly string[]): Promise<void> {
  for (const row of rows) await db.execute("INSERT INTO t VALUES(?)", row);
}

/** Returns a replica with two rows that its hub loses in `restoreHub`, together with `restarts` terms. */
async function afterLoss(restarts: number) {
  const root = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const lines: string[] = [];
  const start = async (name: string, options: object): Promise<Database> => {
    const log = (line: string): void => void lines.push(line);
    const db = await open({ dir: join(root, name), raftLogSegment: 1_048_576, log, ...options });
    onTestFinished(() => db.close());
    return db;
  };
  const link = new SlowLink();
  onTestFinished(() => link.close());
  const addresses = async (side: "site" | "outside") => {
    const port = await freePort();
    return { raftAddr: `127.0.0.1:${port}`, raftAdvAddr: await link.addressOf(port, side) };
  };
  const hubOptions = { nodeId: "hub", ...(await addresses("outside")) };
  const member = { nodeId: "replica", ...(await addresses("site")), join: [hubOptions.raftAdvAddr] };
  const startReplica = () => start("replica", { ...member, raftNonVoter: true, level: "none" });
  let hub = await start("hub", hubOptions);
  const replica = await startReplica();
  await hub.exec("CREATE TABLE t(x); INSERT INTO t VALUES('old')");
  const filter = (path: string): boolean => !/lock$|spare-|reserve/.test(path);
  cpSync(join(root, "hub"), join(root, "image"), { recursive: true, filter });
  for (let done = 0; done < restarts; done++) {
    await hub.close();
    hub = await start("hub", hubOptions);
  }
  await insert(hub, ["lost", "lost"]);
  await shows(replica, "old lost lost");
  const keptPath = join(root, "replica", "replaced.sqlite");
  expect(existsSync(keptPath)).toBe(false);
  const expectKept = (): void => {
    expect(lines.filter((line) => line.includes(keptPath))).toHaveLength(1);
    expect(valueInFile(keptPath, allRows)).toBe("old lost lost");
  };
  const restoreHub = () => hub.close().then(() => start("image", hubOptions));
  return { replica, link, root, startReplica, restoreHub, keptPath, expectKept };
}

test("calls, live queries, change streams and the HTTP API outlive the replacement", async () => {
  const { replica, restoreHub, expectKept } = await afterLoss(0);
  const live = replica.live(allRows)[Symbol.asyncIterator]();
  const changes = replica.changes()[Symbol.asyncIterator]();
  await Promise.all([live.next(), changes.next()]);
  const restored = restoreHub();
  const seen = new Set<unknown>();
  while (!seen.has("old")) {
    seen.add(await rowsOf(replica));
    const response = await replica.fetch("/db/query?level=none&q=SELECT+x+FROM+t");
    expect(await response.text()).toContain("old");
    await new Promise(setImmediate);
  }
  expect([...seen]).toEqual(["old lost lost", "old"]);
  expect((await live.next()).value).toEqual([{ xs: "old" }]);
  expect((await changes.next()).value).toMatchObject({ type: "reset", reason: "cluster" });
  await insert(replica, ["new"]);
  expect((await live.next()).value).toEqual([{ xs: "old new" }]);
  expect(await rowsOf(await restored)).toBe("old new");
  expectKept();
});

test.for(
  firstInCi([
    ["the same term and fewer entries", 1, []],
    ["the same term and index", 1, ["a", "b"]],
    ["the same term and more entries", 1, ["a", "b", "c"]],
    ["an earlier term", 2, ["a"]],
  ] as const),
)("a replica becomes equal to a hub with %s", async ([, restarts, rows]) => {
  const { replica, startReplica, restoreHub, expectKept } = await afterLoss(restarts);
  await replica.close();
  await insert(await restoreHub(), rows);
  await shows(await startReplica(), ["old", ...rows].join(" "));
  expectKept();
});

/** Returns the first event of a change stream over HTTP. */
async function firstEvent(db: Database, lastEventId?: string): Promise<{ type: string; id: string }> {
  const headers = { accept: "application/x-ndjson", ...(lastEventId && { "last-event-id": lastEventId }) };
  let text = "";
  for await (const bytes of (await db.fetch("/db/changes", { headers })).body ?? []) {
    text += Buffer.from(bytes);
    if (text.includes("\n")) break;
  }
  return JSON.parse(text.slice(0, text.indexOf("\n")));
}

test("a change stream that resumes over HTTP gets a reset, even if the hub has used its position again", async () => {
  const { replica, startReplica, restoreHub } = await afterLoss(1);
  const lost = await firstEvent(replica);
  await replica.close();
  const hub = await restoreHub();
  await firstEvent(hub);
  await insert(hub, ["a", "b", "c", "d"]);
  const replaced = await startReplica();
  await shows(replaced, "old a b c d");
  await replaced.close();
  const restarted = await startReplica();
  await restarted.fetch("/db/query?level=linearizable&q=SELECT+1");
  const reset = await firstEvent(restarted, lost.id);
  expect(reset).toMatchObject({ type: "reset", reason: "cluster" });
  for (const db of [restarted, hub]) expect(await firstEvent(db, reset.id)).toMatchObject({ type: "position" });
});

test("only a backup keeps the lost writes if the hub's next write overwrites everything that differs", async () => {
  const { replica, link, root, restoreHub, keptPath } = await afterLoss(1);
  const changes = replica.changes()[Symbol.asyncIterator]();
  await changes.next();
  link.goOffline();
  const backupPath = join(root, "backup.sqlite");
  writeFileSync(backupPath, await (await replica.fetch("/db/backup?noleader")).bytes());
  const hub = await restoreHub();
  // The hub repeats the replica's history with other rows, so that the UPDATE is the first entry that the replica lacks.
  await insert(hub, ["aaaa", "bbbb"]);
  await hub.changes()[Symbol.asyncIterator]().next();
  await hub.execute("UPDATE t SET x = upper(x) WHERE x <> 'old'");
  link.goOnline();
  link.disconnect();
  await shows(replica, "old AAAA BBBB");
  expect((await changes.next()).value).toMatchObject({ type: "commit" });
  expect(existsSync(keptPath)).toBe(false);
  expect(valueInFile(backupPath, allRows)).toBe("old lost lost");
});
