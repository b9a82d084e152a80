import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type LogIndex, logIndex } from "../../../src/core/base/mod.ts";
import { NodeServer } from "../../../src/core/server/mod.ts";
import type { CommittedEntry, Snapshot } from "../../../src/core/service/mod.ts";
import { markBackup, setJournalVersion } from "../../../src/core/storage/work/database-header.ts";
import { ports } from "../../../src/runtime/node/ports.ts";
import { configOf } from "../../support/config-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { post, workspace } from "../../support/node-fixture.ts";

/** A copy of a node's database, made as a backup would: one snapshot, then changed pages from newer ones. */
class DatabaseFile {
  readonly #node: NodeServer;
  readonly #changed = new Set<number>();
  bytes = Buffer.alloc(0);
  /** The copy is the database after this entry. */
  index: LogIndex = logIndex(0);
  receivedIndex: LogIndex = logIndex(0);
  entries = 0;
  pagesRead = 0;

  constructor(node: NodeServer) {
    this.#node = node;
  }

  async begin(): Promise<void> {
    const snapshot = this.#open();
    await this.#read(
      snapshot,
      Array.from({ length: snapshot.pageCount }, (_, nth) => nth + 1),
    );
    this.#end(snapshot);
    const subscription = this.#node.committedLog.follow(snapshot.index, {
      committed: (entry) => this.#committed(entry),
      compacted: () => expect.unreachable("a quick follower keeps its place"),
    });
    expect(subscription).not.toBe("compacted");
  }

  #committed({ index, pages, pageCount }: CommittedEntry): void {
    this.entries++;
    this.receivedIndex = index;
    if (pages !== "all") for (const pgno of pages) this.#changed.add(pgno);
    else for (let pgno = 1; pgno <= pageCount; pgno++) this.#changed.add(pgno);
  }

  /** Reads what has changed since the last time. Nothing may be written meanwhile. */
  async update(): Promise<void> {
    const snapshot = this.#open();
    await this.#read(
      snapshot,
      [...this.#changed].filter((pgno) => pgno <= snapshot.pageCount),
    );
    this.#changed.clear();
    this.#end(snapshot);
  }

  #open(): Snapshot {
    const snapshot = this.#node.snapshots.open();
    if (snapshot === null) throw new Error("no snapshot can be opened");
    const bytes = Buffer.alloc(snapshot.pageCount * snapshot.pageSize);
    this.bytes.copy(bytes);
    this.bytes = bytes;
    return snapshot;
  }

  async #read(snapshot: Snapshot, pgnos: readonly number[]): Promise<void> {
    const { pageSize } = snapshot;
    const pages = await snapshot.read(Uint32Array.from(pgnos));
    if (pages === null) throw new Error("the snapshot was released");
    for (const [nth, pgno] of pgnos.entries())
      this.bytes.set(pages.subarray(nth * pageSize, (nth + 1) * pageSize), (pgno - 1) * pageSize);
    this.pagesRead += pgnos.length;
  }

  #end(snapshot: Snapshot): void {
    this.index = snapshot.index;
    snapshot.release();
  }
}

test("a snapshot plus the pages changed by later log entries equals the database, byte for byte", async () => {
  const [httpPort, raftPort] = [await freePort(), await freePort()];
  const address = `127.0.0.1:${httpPort}`;
  const flags = [`-http-addr=${address}`, `-raft-addr=127.0.0.1:${raftPort}`, "-raft-snap=20", "-raft-snap-int=50ms"];
  const config = { ...configOf(flags), dataDir: join(workspace(), "data") };
  const node = new NodeServer({ ports, config, log: { log: () => undefined } });
  onTestFinished(async () => {
    await node.stop();
  });
  expect(await node.start()).toMatchObject({ ok: true });
  const execute = async (...statements: unknown[]): Promise<void> => {
    expect(await post(`http://${address}`, "/db/execute", statements)).not.toContain("error");
  };
  await execute("CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT, body BLOB)");
  await execute(
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) INSERT INTO items SELECT i, 'first ' || i, randomblob(2000) FROM n",
  );
  const file = new DatabaseFile(node);
  await file.begin();

  for (let nth = 0; nth < 300; nth++) await execute(["INSERT INTO items(name) VALUES (?)", `later ${nth}`]);
  await execute("UPDATE items SET body = randomblob(2000) WHERE id % 500 = 0");
  await file.update();
  const { pagesRead } = file;
  await execute("DELETE FROM items WHERE id BETWEEN 100 AND 2000");
  await execute("VACUUM");
  await file.update();
  expect(file.receivedIndex).toBe(file.index);
  expect(file.entries).toBe(303);
  expect(pagesRead).toBeLessThan(2000);

  const backup = Buffer.from(await (await fetch(`http://${address}/db/backup`)).arrayBuffer());
  // A backup's header marks it as a complete file that may be opened in WAL mode.
  setJournalVersion(file.bytes, 2);
  markBackup(file.bytes);
  expect(file.bytes.equals(backup)).toBe(true);
});
