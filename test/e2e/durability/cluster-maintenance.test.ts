/** Tests what docs/sizing.md and docs/reference/limits.md say about maintenance of large tables. */
import { describe, expect, onTestFinished, test } from "vitest";
import {
  ask,
  eventually,
  execute,
  later,
  numberOf,
  sharedCluster,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { postOf, workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { firstInCi, noneInCi, variant } from "../../support/variants.ts";

const table = "CREATE TABLE t(x)";
const insert = "INSERT INTO t VALUES(1)";
const endless = "INSERT INTO t WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i FROM c) SELECT max(i) FROM c";
const refused = `{"results":[],"error":"timed out enqueuing operation"}`;

/** Occupies the writer until the returned function is called. */
async function occupy(leader: MemberProcess, parameters = ""): Promise<() => void> {
  const stop = new AbortController();
  const release = (): void => stop.abort();
  ask(leader, `/db/execute${parameters}`, { ...postOf([endless]), signal: stop.signal }).catch(() => undefined);
  onTestFinished(release);
  await later(500);
  return release;
}

/** Sends small writes with pauses, so that they wait in different places: the first in the engine's next group, the others before it. */
function smallWrites(node: MemberProcess, path: string): Promise<readonly string[]> {
  const send = async (delayMs: number): Promise<string> => {
    await later(delayMs);
    const answer = ask(node, path, { ...postOf([insert]), signal: AbortSignal.timeout(15_000) });
    return answer.then(({ text }) => text, String);
  };
  return Promise.all([0, 100, 200].map(send));
}

async function expectNoTrace(node: MemberProcess): Promise<void> {
  await eventually(() => write(node, "INSERT INTO t VALUES(2)"));
  expect(await numberOf(node, "SELECT count(*) FROM t WHERE x = 1")).toBe(0);
}

describe("the commands of docs/sizing.md", () => {
  const shared = sharedCluster(["bun"]);

  test("the loop in docs/sizing.md deletes old rows in batches", async () => {
    const node = await shared.cluster.leader();
    await write(
      node,
      "CREATE TABLE events(id INTEGER PRIMARY KEY, year)",
      `INSERT INTO events WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 50000)
      SELECT i, 2015 + i % 10 FROM c`,
    );
    const { blocks, port } = await commandsOf("docs/sizing.md");
    const loop = blocks.find((block) => block.includes("DELETE FROM events")) ?? "";
    const output = await new PageShell(workspace()).run(loop.replace(`localhost:${port(4001)}`, node.url));
    expect(output.match(/rows_affected/g)).toHaveLength(3);
    expect(await numberOf(node, "SELECT count(*) FROM events")).toBe(25_000);
    expect(await numberOf(node, "SELECT min(year) FROM events")).toBe(2020);
  });

  test("the query with a time limit in docs/sizing.md returns its result, or is aborted if it takes too long", async () => {
    const node = await shared.cluster.leader();
    const { under, port } = await commandsOf("docs/sizing.md");
    const query = under("Time limits")
      .join("")
      .replace(`localhost:${port(4001)}`, node.url);
    const shell = new PageShell(workspace());
    await write(node, "CREATE VIEW orders AS SELECT 7");
    expect(await shell.run(query)).toContain('"values":[[1]]');
    await write(
      node,
      "DROP VIEW orders",
      "CREATE VIEW orders AS WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i FROM c) SELECT i FROM c",
    );
    expect(await shell.run(query)).toContain("query timeout");
  });
});

describe("writes that wait behind a long statement fail without effect", () => {
  test("a write queued behind a long statement fails without effect after -raft-apply-timeout", async () => {
    const node = await (await startCluster(["bun"], ["-raft-apply-timeout", "1s"])).leader();
    await write(node, table);
    const release = await occupy(node);
    expect(await smallWrites(node, "/db/execute")).toEqual([refused, refused, refused]);
    release();
    await expectNoTrace(node);
  });

  test("a write to a named database that is queued behind a long statement fails after -raft-apply-timeout", async () => {
    const node = await (await startCluster(["bun"], ["-raft-apply-timeout", "1s"])).leader();
    expect((await ask(node, "/databases/shop", { method: "POST" })).status).toBe(201);
    const slow =
      "CREATE TABLE t AS WITH RECURSIVE c(x) AS (SELECT 2 UNION ALL SELECT x + 1 FROM c LIMIT 500000) SELECT max(x) x FROM c";
    await execute(node, [slow], "?db=shop");
    await occupy(node, "?db=shop");
    expect(await smallWrites(node, "/db/execute?db=shop")).toEqual([refused, refused, refused]);
  });

  test.for(
    noneInCi([
      ["-raft-apply-timeout", "1s", ""],
      ["their own timeout", "1m", "?timeout=4s"],
    ] as const),
  )(
    "forwarded writes queued behind a long statement fail without effect within %s",
    async ([, applyTimeout, parameters]) => {
      const cluster = await startCluster(threeNodes, [...longRaftTimeouts, "-raft-apply-timeout", applyTimeout]);
      const follower = await cluster.follower();
      await eventually(() => write(follower, table));
      const release = await occupy(await cluster.leader());
      expect(await smallWrites(follower, `/db/execute${parameters}`)).toEqual([refused, refused, refused]);
      release();
      await expectNoTrace(follower);
    },
  );
});

describe("a COMMIT behind a long statement", () => {
  const committed = expect.stringMatching(/^200 (?!.*error)/s);

  /** Begins a transaction with one insert. The returned function commits it, and returns the status and the body. */
  async function begin(node: MemberProcess, mode: string, parameters = "", sql = insert) {
    const { text } = await ask(node, `/db/transaction?mode=${mode}${parameters}`, { method: "POST" });
    const own = `?tx=${Object.values(JSON.parse(text))[0]}${parameters}`;
    expect((await execute(node, [sql], `${own}&seq=1`)).text).toContain(`"rows_affected":1`);
    return async (more = ""): Promise<string> => {
      const answer = await ask(node, `/db/transaction/commit${own}&seq=2${more}`, { method: "POST" });
      return `${answer.status} ${answer.text}`;
    };
  }

  test.for(firstInCi([3, 1]))(
    "a queued COMMIT waits beyond -raft-apply-timeout in every transaction mode and database (%i nodes)",
    async (count) => {
      const flags = [...longRaftTimeouts, "-raft-apply-timeout", "1s", "-tx-idle-max", "1m", "-tx-lock-max", "1m"];
      const cluster = await startCluster(threeNodes.slice(0, count), flags);
      const leader = await cluster.leader();
      const node = count === 1 ? leader : await cluster.follower();
      await eventually(() => write(node, table, "CREATE TABLE u(x)", "CREATE TABLE v(x)"));
      for (const name of ["shop", "locked"]) {
        expect((await ask(leader, `/databases/${name}`, { method: "POST" })).status).toBe(201);
        await execute(node, [table], `?db=${name}`);
      }
      const commits = [
        await begin(node, "parallel"),
        await begin(node, "parallel"),
        await begin(node, "concurrent", "", "INSERT INTO u VALUES(1)"),
        // This one is too large for a replay, and commits its pages.
        await begin(node, "concurrent", "", `INSERT INTO v VALUES(1 /*${" ".repeat(1_100_000)}*/)`),
        await begin(node, "parallel", "&db=shop"),
        await begin(node, "immediate", "&db=locked"),
      ];
      const release = await occupy(leader);
      const answers = Promise.all(commits.map((commit, at) => later(100 * at).then(() => commit())));
      await later(1_000);
      expect(await smallWrites(leader, "/db/execute")).toEqual([refused, refused, refused]);
      release();
      expect(await answers).toEqual(commits.map(() => committed));
      expect(await numberOf(node, "SELECT count(*) FROM (SELECT x FROM t UNION ALL SELECT u.x FROM u, v)")).toBe(3);
      for (const name of ["shop", "locked"]) expect(await numberOf(node, "SELECT x FROM t", `?db=${name}`)).toBe(1);
    },
  );

  variant("a forwarded COMMIT that times out behind a long statement is rolled back, and returns 503", async () => {
    const cluster = await startCluster(threeNodes, longRaftTimeouts);
    const follower = await cluster.follower();
    await eventually(() => write(follower, table));
    const commits = [await begin(follower, "parallel"), await begin(follower, "parallel")];
    const release = await occupy(await cluster.leader());
    const answers = await Promise.all(commits.map((commit, at) => later(100 * at).then(() => commit("&timeout=3s"))));
    expect(answers).toEqual(commits.map(() => expect.stringMatching(/^503 .*timed out enqueuing operation/)));
    release();
    await expectNoTrace(follower);
  });

  variant("a COMMIT queued behind a long statement fails with 409 if the leader loses its quorum", async () => {
    const cluster = await startCluster(threeNodes);
    const leader = await cluster.leader();
    await write(leader, table);
    const commit = await begin(leader, "parallel");
    await occupy(leader);
    const answer = commit();
    await later(200);
    await Promise.all((await cluster.followers()).map((node) => node.kill()));
    expect(await answer).toMatch(/^409 .*leader/);
  });
});

test.for(firstInCi([3, 1]))(
  "writes don't wait for a long statement that follows them in the same group commit (%i nodes)",
  async (count) => {
    const cluster = await startCluster(threeNodes.slice(0, count), [...longRaftTimeouts, "-raft-apply-timeout", "1m"]);
    const leader = await cluster.leader();
    const node = count === 1 ? leader : await cluster.follower();
    await eventually(() => write(node, table));
    // Two groups fill the engine's queue, so that the following requests form one group.
    const releases = [await occupy(leader), await occupy(leader)];
    const answers = smallWrites(node, "/db/execute");
    await later(1_000);
    await occupy(leader);
    for (const release of releases) release();
    expect(await answers).toEqual(Array(3).fill(expect.stringContaining(`"rows_affected":1`)));
    expect(await numberOf(node, "SELECT count(*) FROM t")).toBe(3);
  },
);

test("?timeout limits only forwarding, so a write sent to the leader can wait longer", async () => {
  const node = await (await startCluster(["bun"], ["-raft-apply-timeout", "0"])).leader();
  await write(node, table);
  const release = await occupy(node);
  const answer = execute(node, [insert], "?timeout=100ms");
  await later(700);
  release();
  expect((await answer).text).toContain(`"rows_affected":1`);
});
