/** Release 0.5.0 has tokens, but can't limit them to tables, and 0.6.0 can't bind them to the default database. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ask, eventually, handOver, idleCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { admin, callWith, createToken } from "../cluster/keyed-calls.ts";

const startTimeoutMs = 120_000;
const oldKey = `qlk_${"1a".repeat(32)}`;
const nextKey = `qlk_${"2b".repeat(32)}`;
const users = [
  { username: "admin", password: "pw", perms: ["all"] },
  { username: "*", perms: ["status", "ready", "leader-ops"] },
];
const withTables = { perms: ["query", "execute", "ui"], tables: { notes: ["read", "insert"], "x,all,y": [] } };
const insert = ["INSERT INTO notes VALUES(1)"];

async function answerTo(...call: Parameters<typeof callWith>): Promise<string> {
  const response = await callWith(...call);
  return `${response.status} ${await response.text()}`;
}

async function expectNoAccess(token: string, node: MemberProcess): Promise<void> {
  const posts = [
    "/db/query?level=none",
    "/db/execute",
    "/db/execute?queue",
    "/db/request",
    "/db/transaction",
    "/v2/pipeline",
  ];
  for (const path of posts) expect(await answerTo(token, node, `POST ${path}`, insert), path).toMatch(/^401/);
  for (const path of ["/db/backup", "/db/tables", "/db/changes", "/db/watch?q=SELECT+1", "/tokens"])
    expect(await answerTo(token, node, `GET ${path}`), path).toMatch(/^401/);
}

test.for([
  {
    release: "0.5.0",
    checkoutFor: releaseCheckout("0.5.0"),
    kind: "with tables",
    terms: withTables,
    refusal: /^400 .*no "tables"/,
  },
  {
    release: "0.6.0",
    checkoutFor: releaseCheckout("0.6.0"),
    kind: "for the default database",
    terms: { ...withTables, db: "(default)" },
    refusal: /^400 db: /,
  },
])(
  "$release grants a token $kind nothing as follower, as leader or from a backup, and keeps its rules",
  {
    timeout: 400_000,
  },
  async ({ checkoutFor, kind, terms, refusal }, context) => {
    const checkout = await checkoutFor(context);
    const cluster = await idleCluster(["node", "node", "node"], longRaftTimeouts);
    const node = cluster.node(1);
    const old = cluster.node(2);
    const restored = cluster.node(3);
    const keyFile = join(cluster.tempDir, "key");
    const usersFile = join(cluster.tempDir, "users");
    writeFileSync(keyFile, `${oldKey}\n${nextKey}`);
    writeFileSync(usersFile, JSON.stringify(users));
    const keyed = ["-cluster-key", keyFile, "-auth", usersFile];
    await node.start(keyed, startTimeoutMs);
    const limited = await createToken(node, "limited", terms);
    const plain = await createToken(node, "plain", { perms: ["query"] });
    await answerTo(admin, node, "POST /db/execute", ["CREATE TABLE notes(n)", "CREATE TABLE secrets(s)"]);
    const knowsTokens = (member: MemberProcess): Promise<void> =>
      eventually(
        async () => expect(await answerTo(plain, member, "GET /db/query?q=SELECT+1")).toMatch(/^200/),
        startTimeoutMs,
      );

    old.checkout = checkout;
    await old.start([...keyed, "-join", node.raftAddress], startTimeoutMs);
    for (const leader of [node, old]) {
      await handOver(cluster, leader);
      await knowsTokens(old);
      await expectNoAccess(limited, old);
      expect(await answerTo(admin, node, "POST /tokens/second", terms)).toMatch(
        new RegExp(`^503 no tokens ${kind} yet: node n2 .* too old`),
      );
      expect(await answerTo(admin, old, "POST /tokens/second", terms)).toMatch(refusal);
    }
    for (const path of ["/db/execute", "/db/request", "/db/query?level=strong"])
      expect(await answerTo(limited, node, `POST ${path}`, insert), path).toMatch(/^401/);

    writeFileSync(keyFile, `${nextKey}\n${oldKey}`);
    await eventually(
      () => expect(old.server.output).toMatch(/all tokens are sealed.*all tokens are sealed/s),
      startTimeoutMs,
    );
    const backup = await (await callWith(admin, old, "GET /db/backup")).arrayBuffer();
    await cluster.end();

    writeFileSync(keyFile, nextKey);
    restored.checkout = checkout;
    await restored.start(keyed, startTimeoutMs);
    const headers = { authorization: `Bearer ${admin}`, "content-type": "application/octet-stream" };
    expect(await ask(restored, "/db/load", { method: "POST", headers, body: backup })).toMatchObject({ status: 200 });
    await knowsTokens(restored);
    await expectNoAccess(limited, restored);

    await restored.stop();
    restored.checkout = undefined;
    await restored.start(keyed, startTimeoutMs);
    await knowsTokens(restored);
    expect(await answerTo(admin, restored, "GET /tokens")).toContain(JSON.stringify(terms.tables));
    expect(await answerTo(limited, restored, "POST /db/execute", insert)).toContain('"last_insert_id":1,');
    expect(await answerTo(limited, restored, "POST /db/query", ["SELECT * FROM secrets"])).toMatch(/"error":.*secrets/);
  },
);
