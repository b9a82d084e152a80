import { gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import {
  ask,
  eventually,
  execute,
  later,
  numberOf,
  query,
  sharedCluster,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts, raftTimeouts } from "../../support/raft-timeouts.ts";
import { variant } from "../../support/variants.ts";
import { fileWithNull } from "../files/application-files.ts";

const table = "CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT)";
const insert = "INSERT INTO foo(name) VALUES('fiona')";
const count = "SELECT count(*) FROM foo";

describe("requests that need the leader", () => {
  const shared = sharedCluster(threeNodes, longRaftTimeouts);

  test("a follower forwards a request to the leader, and the response names the node that served it", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const follower = await cluster.follower();
    await write(follower, table);
    const here = await execute(leader, [insert]);
    const there = await execute(follower, [insert]);
    expect([here.text, here.servedBy]).toEqual([
      `{"results":[{"last_insert_id":1,"rows_affected":1}]}`,
      leader.httpAddress,
    ]);
    expect([there.text, there.servedBy]).toEqual([
      `{"results":[{"last_insert_id":2,"rows_affected":1}]}`,
      leader.raftAddress,
    ]);
    // All parts of a request are forwarded.
    const rich = await ask(
      follower,
      "/db/request?associative&transaction&raft_index&pretty&timings",
      postOf([["INSERT INTO foo(name) VALUES(?)", "sinéad"], "SELECT * FROM foo WHERE id = 3"]),
    );
    expect(rich.servedBy).toBe(leader.raftAddress);
    const answer = JSON.parse(rich.text);
    expect(answer.results[1].rows).toEqual([{ id: 3, name: "sinéad" }]);
    expect(answer.raft_index).toBeGreaterThan(0);
    expect(rich.text).toContain("\n    ");
    const cut = await ask(
      follower,
      "/db/query?level=weak&exact&rows_max=1&value_max=2",
      postOf(["SELECT 1.0, name FROM foo"]),
    );
    expect(cut.servedBy).toBe(leader.raftAddress);
    expect(cut.text).toContain('"values":[[1.0,{"text":"fi","bytes":5}]],"more":true}');
    // An SQL error is a normal response.
    const error = "no such table: nowhere";
    const error_v2 = { message: error, sqlite: { code: 1, extended_code: 1 } };
    for (const [errors, entry] of Object.entries({ "": { error, error_v2 }, v1: { error }, v2: { error_v2 } })) {
      const wrong = await ask(follower, `/db/execute?errors=${errors}`, postOf(["INSERT INTO nowhere VALUES(1)"]));
      expect([wrong.text, wrong.servedBy]).toEqual([JSON.stringify({ results: [entry] }), leader.raftAddress]);
    }
    expect((await ask(follower, "/db/optimize", { method: "POST" })).status).toBe(503);
    // Text that is not UTF-8 can be forwarded, unlike in rqlite.
    expect((await query(follower, "SELECT CAST(x'ff' AS TEXT)", "?level=weak")).status).toBe(200);
  });

  test("with ?redirect, a follower responds with 301 and the leader's URL instead of forwarding", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const follower = await cluster.follower();
    const before = await numberOf(leader, count);
    const { status, text, location } = await execute(follower, [insert], "?redirect&timings");
    expect([status, text, location]).toEqual([301, "", `http://${leader.httpAddress}/db/execute?redirect&timings`]);
    expect(await numberOf(leader, count)).toBe(before);
    expect((await query(follower, count, "?redirect&level=strong")).status).toBe(301);
    expect((await query(follower, count, "?redirect")).status).toBe(301);
    // A read that needs no leader is served locally.
    expect((await query(follower, count, "?redirect&level=none")).servedBy).toBe(follower.httpAddress);
    expect((await ask(follower, "/db/backup?redirect")).location).toBe(
      `http://${leader.httpAddress}/db/backup?redirect`,
    );
    const removal = { method: "DELETE", body: `{"id":"n9"}` };
    expect((await ask(follower, "/remove?redirect", removal)).location).toBe(
      `http://${leader.httpAddress}/remove?redirect`,
    );
    expect((await execute(leader, [insert], "?redirect")).status).toBe(200);
  });

  test("a follower forwards backups and loads to the leader, and relays its warnings and errors", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const [follower, other] = await cluster.followers();
    if (follower === undefined || other === undefined) throw new Error("three nodes");
    const fetchBackup = async (url: string): Promise<Uint8Array<ArrayBuffer>> =>
      new Uint8Array(await (await fetch(url)).arrayBuffer());
    const backup = await fetchBackup(`${follower.url}/db/backup`);
    expect(new TextDecoder().decode(backup.subarray(0, 15))).toBe("SQLite format 3");
    expect((await ask(follower, "/db/backup?fmt=sql")).text).toContain("INSERT INTO");
    const rows = await numberOf(leader, count);
    await write(follower, insert, insert);
    const loaded = await ask(other, "/db/load", {
      method: "POST",
      headers: { "content-type": "application/octet-stream" },
      body: backup,
    });
    expect([loaded.status, loaded.servedBy]).toEqual([200, leader.raftAddress]);
    for (const node of cluster.nodes)
      await eventually(async () => expect(await numberOf(node, count, "?level=none")).toBe(rows));
    // The leader checks the file, and the follower relays its findings.
    const file = fileWithNull();
    const warned = await ask(other, "/db/load", { method: "POST", body: file });
    expect([warned.status, warned.warning]).toEqual([200, "NULL value in plant.name"]);
    const cut = await ask(other, "/db/load", { method: "POST", body: file.subarray(0, 1500) });
    expect([cut.status, cut.text]).toEqual([400, expect.stringMatching(/^invalid SQLite data: the file is truncated/)]);
    const packed = new Uint8Array(gzipSync(backup));
    expect((await ask(other, "/db/load", { method: "POST", body: packed })).status).toBe(200);
    expect(await numberOf(leader, count)).toBe(rows);
    const broken = await ask(other, "/db/load", { method: "POST", body: packed.subarray(0, -20) });
    expect([broken.status, broken.text]).toEqual([400, expect.stringMatching(/^the gzip data is damaged/)]);
    // The leader streams a long error.
    for (const table of ["missing", "x".repeat(2_000_000)]) {
      const failed = await ask(other, "/db/load", { method: "POST", body: `DELETE FROM ${table}` });
      expect([failed.status, failed.text.includes(`no such table: ${table}`)]).toEqual([400, true]);
    }
    const unknown = await ask(follower, "/db/backup?fmt=sql&tables=missing");
    expect([unknown.status, unknown.text]).toEqual([400, expect.stringContaining("no such table")]);
    const booted = await ask(follower, "/boot", { method: "POST", body: backup });
    expect([booted.status, booted.text]).toEqual([503, expect.stringMatching(/^not leader: .* use \/db\/load/)]);
  });

  test("large results and large writes are forwarded intact", async () => {
    const { cluster } = shared;
    const follower = await cluster.follower();
    const sql =
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 60000) SELECT i, printf('%050d', i) FROM n";
    const { text, servedBy } = await query(follower, sql, "?level=weak");
    expect(servedBy).toBe((await cluster.leader()).raftAddress);
    const { values } = JSON.parse(text).results[0];
    expect(values).toHaveLength(60_000);
    expect(values[59_999]).toEqual([60_000, "60000".padStart(50, "0")]);
    const blob = "z".repeat(8_000_000);
    const written = await execute(follower, [["INSERT INTO foo(name) VALUES(?)", blob]]);
    expect(written.text).toContain(`"rows_affected":1`);
    expect((await query(follower, "SELECT max(length(name)) FROM foo", "?level=weak")).text).toContain("[[8000000]]");
  });
});

describe("an unresponsive leader", () => {
  // A paused leader is replaced only after the test.
  const shared = sharedCluster(threeNodes, raftTimeouts("20s"));

  test("a forwarded write that times out is applied at most once, despite retries", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const followers = await cluster.followers();
    await write(leader, table);
    await expectOnceAtMost(
      followers.flatMap((node) => [1, 2, 3, 4, 5].map((n) => ({ node, name: `${node.id}-${n}` }))),
      async () => {
        leader.pause();
        await later(50);
      },
      async () => {
        await later(2_500);
        leader.resume();
      },
    );
    await write(followers[0] ?? leader, insert);
  });

  test("a write that is in flight when the leader pauses is applied at most once", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const followers = await cluster.followers();
    const writes = Array.from({ length: 200 }, (_, n) => ({
      node: followers[n % 2] ?? leader,
      name: `under-way-${n}`,
    }));
    await expectOnceAtMost(
      writes,
      async () => undefined,
      async () => {
        await later(5);
        leader.pause();
        await later(2_500);
        leader.resume();
      },
    );
  });

  /**
   * Sends the writes with a timeout of one second and three retries. Whatever the responses are, no write happens twice.
   */
  async function expectOnceAtMost(
    writes: readonly { readonly node: Parameters<typeof execute>[0]; readonly name: string }[],
    before: () => Promise<void>,
    meanwhile: () => Promise<void>,
  ): Promise<void> {
    const { cluster } = shared;
    await before();
    const startedMs = performance.now();
    const answers = Promise.all(
      writes.map(({ node, name }) =>
        execute(node, [["INSERT INTO foo(name) VALUES(?)", name]], "?timeout=1s&retries=3"),
      ),
    );
    answers.then(() => {
      expect(performance.now() - startedMs).toBeLessThan(15_000);
    });
    await meanwhile();
    const heard = await answers;
    await later(500);
    const leader = await cluster.leader();
    const stored = await query(leader, "SELECT name, count(*) FROM foo GROUP BY name", "?level=strong");
    const counts = new Map<string, number>(JSON.parse(stored.text).results[0].values ?? []);
    for (const [n, { name }] of writes.entries()) {
      const text = heard[n]?.text ?? "";
      const times = counts.get(name) ?? 0;
      const isAcknowledged = text.includes(`"rows_affected":1`);
      expect([name, text, times <= 1], text).toEqual([name, text, true]);
      if (isAcknowledged) expect([name, times]).toEqual([name, 1]);
      else expect(text).toMatch(/^\{"results":\[\],"error":".+"\}$/);
    }
  }
});

describe("forwarding across a leader change", () => {
  test("replacing a paused leader duplicates no forwarded write and loses no acknowledged write", async () => {
    const cluster = await startCluster();
    const before = await cluster.leader();
    const [one, two] = await cluster.followers();
    if (one === undefined || two === undefined) throw new Error("three nodes");
    await write(before, table);
    const acknowledged = new Set<number>();
    const sent = new Set<number>();
    let next = 0;
    let isOver = false;
    const client = async (node: typeof one): Promise<void> => {
      while (!isOver) {
        const id = ++next;
        sent.add(id);
        const { text } = await execute(node, [`INSERT INTO foo(name) VALUES('${id}')`], "?timeout=1s&retries=3");
        if (text.includes(`"rows_affected":1`)) acknowledged.add(id);
        await later(2);
      }
    };
    const clients = [one, two, one, two].map(client);
    await later(300);
    before.pause();
    await cluster.leader();
    const atTakeover = acknowledged.size;
    await eventually(() => expect(acknowledged.size).toBeGreaterThan(atTakeover));
    before.resume();
    await eventually(() => expect(acknowledged.size).toBeGreaterThan(100));
    isOver = true;
    await Promise.all(clients);
    const leader = await cluster.leader();
    const stored = await query(leader, "SELECT CAST(name AS INTEGER), count(*) FROM foo GROUP BY 1", "?level=strong");
    const counts = new Map<number, number>(JSON.parse(stored.text).results[0].values);
    for (const id of sent) expect([id, (counts.get(id) ?? 0) <= 1]).toEqual([id, true]);
    for (const id of acknowledged) expect([id, counts.get(id)]).toEqual([id, 1]);
  });

  test("a write that could not reach a dead leader is forwarded to the new leader without an error", async () => {
    const cluster = await startCluster(threeNodes, longRaftTimeouts);
    const before = await cluster.leader();
    const one = await cluster.follower();
    await write(before, table);
    await before.kill();
    await write(one, insert);
    expect(await numberOf(one, count, "?level=strong")).toBe(1);
  });
});

variant("a follower forwards a load that takes longer than the usual timeout of 30 s", async () => {
  const cluster = await startCluster(["bun", "bun"], longRaftTimeouts);
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  await write(leader, "CREATE TABLE t AS SELECT randomblob(100000)");
  const file = new Uint8Array(await (await fetch(`${leader.url}/db/backup`)).arrayBuffer());
  await write(leader, "DROP TABLE t");
  async function* slowly() {
    for (let second = 0; second < 32; second++, await later(1000))
      yield file.slice((second * file.length) / 32, ((second + 1) * file.length) / 32);
  }
  const body = ReadableStream.from(slowly());
  const { status, text } = await ask(follower, "/db/load", { method: "POST", body, duplex: "half" } as RequestInit);
  expect(status, text).toBe(200);
  expect(await numberOf(follower, "SELECT count(*) FROM t")).toBe(1);
});
