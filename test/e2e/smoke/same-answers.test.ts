/**
 * Compares real nodes with plain SQLite in what `test/simulation/sql` leaves out: awkward names and comments, every PRAGMA, the query plans
 * of larger tables, and the counters that clients share.
 */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { idleCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { Rng } from "../../support/rng.ts";
import { open } from "../../support/this-runtime.ts";
import { firstSeed, isFullTier, runtimesFor } from "../../support/tier.ts";
import { type Answer, type Client, type Fetch, library, PlainSqlite, rqlite, Stream } from "./same-answers/clients.ts";
import { indexPragmas, Statements, searchTables, tablePragmas, tables } from "./same-answers/statements.ts";

const changesPerDatabase = isFullTier ? 300 : 20;

/** These PRAGMAs write, or are refused. */
const notReading = ["incremental_vacuum", "optimize", "shrink_memory", "wal_checkpoint"];
/** These describe the node or a connection instead of the database, so they only have to succeed. */
const ofTheNode = (
  "cache_size cache_spill data_version database_list foreign_keys function_list hard_heap_limit journal_mode locking_mode " +
  "max_page_count module_list query_only soft_heap_limit synchronous temp_store"
).split(" ");
/** These change with the schema or the data, so they are read far more often than the others. */
const ofTheContent = [
  ...tablePragmas,
  ...indexPragmas,
  "schema_version",
  "user_version",
  "page_count",
  "freelist_count",
] as const;

const counters = (uncounted: number) =>
  `SELECT total_changes ( ) - ${uncounted} AS total , changes ( ) AS latest , last_insert_rowid ( ) AS id`;
/** Grows the writer's memory as the sort of a large index does, after which the node replaces its SQLite instance. */
const hungryWrite = "INSERT INTO seen VALUES ( length ( hex ( zeroblob ( 20000000 ) ) ) )";

type Clients = readonly [Client, ...Client[]];

/** A database with all the ways to reach it. */
interface Subject {
  readonly name: string | null;
  readonly send: Fetch;
  readonly writers: Clients;
  /** These see the counters of the writers' connection. */
  readonly counterReaders: Clients;
  readonly readers: Readonly<Record<string, Client>>;
}

/** Returns the ways over HTTP. rqlite's API writes to the default database, and a libSQL stream to a named one. */
function overHttp(name: string | null, leader: Fetch, follower = leader): Subject {
  const db = name === null ? "" : `&db=${name}`;
  const [own, other] = [new Stream(name), new Stream(name)];
  const tooLongForInline = (client: Client) => (sql: string) => client(" ".repeat(1100) + sql);
  const inSession = (stream: Stream, begin: string) => (sql: string) =>
    stream.inSession(leader, begin, () => stream.run(leader, sql));
  const query = `/db/query?level=linearizable${db}`;
  const [onLeader, onFollower] = [rqlite(leader, query), rqlite(follower, query)];
  const request = rqlite(leader, `/db/request?level=weak${db}`);
  const ofStream: Clients = [(sql) => own.run(leader, sql), (sql) => own.run(follower, sql), inSession(own, "BEGIN")];
  // rqlite's counters belong to its writing connection, so it takes a write to read them.
  const withWrite = async (sql: string) => {
    const body = JSON.stringify([sql, "CREATE TABLE IF NOT EXISTS seen(value)"]);
    return rqlite((path, init) => leader(path, { ...init, body }), "/db/request")(sql);
  };
  return {
    name,
    send: leader,
    writers: name === null ? [request, rqlite(follower, "/db/request")] : ofStream,
    counterReaders: name === null ? [withWrite] : ofStream,
    readers: {
      inline: onLeader,
      reader: tooLongForInline(onLeader),
      follower: onFollower,
      "follower's reader": tooLongForInline(onFollower),
      request,
      writer: rqlite(leader, `/db/query?level=strong${db}`),
      stream: (sql) => other.run(follower, sql),
      session: inSession(other, "BEGIN"),
    },
  };
}

/** Runs the same statements in the subject and in SQLite, and returns the differences. */
async function differences(subject: Subject): Promise<string[]> {
  const rng = new Rng(firstSeed, `same answers ${subject.name}`);
  const statements = new Statements(rng);
  const plain = new PlainSqlite(subject.name !== null);
  onTestFinished(() => plain.db.close());
  const pragmas = plain.db
    .selectValues("PRAGMA pragma_list")
    .map(String)
    .filter((name) => !notReading.includes(name));
  const found: string[] = [];
  let uncounted = 0;
  const compare = (way: string, sql: string, actual: Answer, expected: Answer) => {
    const [ours, theirs] = [JSON.stringify(actual), JSON.stringify(expected)];
    if (ours !== theirs) found.push(`${way}: ${JSON.stringify(sql.trim())} returned ${ours} instead of ${theirs}`);
  };
  const write = async (template: string) => {
    const sql = statements.spell(template);
    const before = plain.db.changes(true) - uncounted;
    compare("write", sql, await rng.pick(subject.writers)(sql), plain.run(sql));
    // Unlike SQLite, quolite counts an analysis as a change of the schema.
    if (template === "ANALYZE")
      plain.run(`PRAGMA schema_version=${Number(plain.db.selectValue("PRAGMA schema_version")) + 1}`);
    // The counters needn't show SQLite's own writes: FTS5's at the commit, and the DELETE with which DROP TABLE checks foreign keys.
    if (!template.startsWith("DROP TABLE") && !searchTables.some((name) => template.includes(`{${name}}`))) return;
    await write("INSERT INTO seen VALUES ( 'counted' )");
    const total = Number([await subject.counterReaders[0]("SELECT total_changes()")].flat(3)[1]);
    expect(total).toBeGreaterThan(before);
    uncounted = plain.db.changes(true) - total;
  };
  const read = async (template: string, isComparable = true) => {
    const sql = statements.spell(template);
    const expected = plain.run(sql);
    // Only the first read on a connection could find it outdated, so each statement takes a few of the ways.
    for (const [way, client] of rng.shuffled(Object.entries(subject.readers)).slice(0, 2)) {
      const actual = await client(sql);
      if (isComparable || typeof actual !== typeof expected) compare(way, sql, actual, expected);
    }
  };
  const checks = [
    () => read(statements.query()),
    () => {
      // SQLite remembers the size of a table after its statistics are deleted.
      plain.run("PRAGMA writable_schema=RESET");
      return read(statements.plan());
    },
    () => read(statements.pragma(rng.pick(ofTheContent))),
    () => read(statements.pragma(rng.pick(ofTheContent))),
    async () => {
      const [sql, expected] = [statements.spell(counters(0)), plain.run(counters(uncounted))];
      compare("counters", sql, await rng.pick(subject.counterReaders)(sql), expected);
    },
  ];

  for (const template of ["CREATE TABLE seen ( value )", ...statements.beginning()]) await write(template);
  const [hungryAt, burstAt] = [rng.below(changesPerDatabase), rng.below(changesPerDatabase)];
  for (let step = 0; step < changesPerDatabase; step++) {
    if (step === hungryAt) await write(hungryWrite);
    // A lone node moves a run of short writes to its main thread.
    for (let count = 0; step === burstAt && count < 50; count++) await write(`INSERT INTO seen VALUES ( ${count} )`);
    for (const template of statements.change()) await write(template);
    for (const check of rng.shuffled(checks)) await check();
  }
  for (const name of pragmas) await read(statements.pragma(name), !ofTheNode.includes(name));

  const dump = await (await subject.send(`/db/backup?fmt=sql&db=${subject.name ?? "(default)"}`)).text();
  const copy = `copy-of-${subject.name}`;
  await subject.send(`/databases/${copy}`, { method: "POST" });
  const loaded = await subject.send(`/db/load?db=${copy}`, { method: "POST", body: dump });
  expect(await loaded.text()).not.toContain('"error"');
  const names = (list: readonly string[]) => list.map((name) => `[${name.replaceAll("~", " ")}]`);
  for (const sql of [
    "SELECT type, name, tbl_name FROM sqlite_schema WHERE name <> 'sqlite_sequence' ORDER BY name",
    "PRAGMA integrity_check",
    ...names(["seen", ...tables]).map((name) => `SELECT * FROM ${name} ORDER BY rowid`),
    ...names(searchTables).map((name) => `SELECT rowid, * FROM ${name}('word') ORDER BY rowid`),
  ])
    compare("loaded dump", sql, await rqlite(subject.send, `/db/query?db=${copy}`)(sql), plain.run(sql));
  return found.slice(0, 20);
}

/** Checks the default database first, because a named one adds pages to it. */
async function expectSameAnswers(send: Fetch, subjectOf: (name: string | null) => Subject): Promise<void> {
  expect.soft(await differences(subjectOf(null))).toEqual([]);
  await send("/databases/acme", { method: "POST" });
  expect.soft(await differences(subjectOf("acme"))).toEqual([]);
  const metrics = await (await send("/metrics")).text();
  for (const thread of ["main", "reader"]) expect(metrics).toMatch(new RegExp(`reads_total{thread="${thread}"} [1-9]`));
}

test.each(runtimesFor("bun"))(
  "a leader and a follower with serving threads on %s answer as SQLite does",
  async (runtime) => {
    const cluster = await idleCluster([runtime], longRaftTimeouts);
    await cluster.add(runtime, ["-http-threads", "2"]);
    await cluster.formUp();
    const to =
      ({ url }: MemberProcess): Fetch =>
      (path, init) =>
        fetch(url + path, init);
    const [leader, follower] = [to(await cluster.leader()), to(await cluster.follower())];
    await expectSameAnswers(leader, (name) => overHttp(name, leader, follower));
  },
);

test("an embedded node answers as SQLite does", async () => {
  const db = await open({ dir: join(workspace(), "data") });
  onTestFinished(() => db.close());
  const send: Fetch = (path, init) => db.fetch(path, init);
  await expectSameAnswers(send, (name) => {
    const [subject, own] = [overHttp(name, send), name === null ? db : db.database(name)];
    const direct = library((sql) => own.query(sql));
    const transaction = library((sql) => own.transaction((tx) => tx.query(sql)));
    return {
      ...subject,
      readers: { direct, transaction, inline: rqlite(send, `/db/query?${name === null ? "" : `db=${name}`}`) },
    };
  });
});
