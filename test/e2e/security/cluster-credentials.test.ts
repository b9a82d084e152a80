import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parseParameters } from "../../../src/core/api/http/parameters.ts";
import { createHasher, logIndex, nodeId, term } from "../../../src/core/base/mod.ts";
import { PeerNetwork } from "../../../src/core/peers/transport/peer-network.ts";
import type { CallArguments, CallName } from "../../../src/core/peers/wire/mod.ts";
import { kinds } from "../../../src/core/sql/kinds/mod.ts";
import { ports as nodePorts } from "../../../src/runtime/node/ports.ts";
import { compression } from "../../../src/runtime/shared/compression.ts";
import { clock, timers } from "../../../src/runtime/shared/mod.ts";
import { ask, expectMembers, later, refusedStart, sharedCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import type { RuntimeName } from "../../support/server-process.ts";
import { anyRuntime, anyRuntimes } from "../../support/tier.ts";

const { peers } = nodePorts;

const hasher = await createHasher();
const basic = (name: string): string => `Basic ${Buffer.from(`${name}:of ${name}`).toString("base64")}`;
const userOf = (name: string, ...perms: readonly string[]) => ({ username: name, password: `of ${name}`, perms });
const users = [
  { username: "*", perms: ["status", "ready"] },
  userOf("app", "all"),
  userOf("bob", "query", "execute"),
  userOf("node", "join", "remove"),
  userOf("replica", "join-read-replica"),
];

describe("a cluster with credentials", () => {
  const shared = sharedCluster([], longRaftTimeouts);
  const nodeOf = (number: number): MemberProcess => shared.cluster.node(number);

  /**
   * Adds a node with a credentials file of its own. It grants everything to a user that the first node does not know.
   */
  async function add(runtime: RuntimeName, joinAs: string): Promise<MemberProcess> {
    const { cluster } = shared;
    const file = join(cluster.tempDir, `users-${cluster.nodes.length + 1}.json`);
    const known = cluster.nodes.length === 0 ? users : [...users, userOf("guest", "all")];
    writeFileSync(file, JSON.stringify(known));
    return cluster.add(runtime, ["-auth", file, ...(joinAs === "" ? [] : ["-join-as", joinAs])]);
  }

  beforeAll(async () => {
    for (const runtime of anyRuntimes) await add(runtime, "node");
    await shared.cluster.formUp();
  });

  test("a node can join only with a -join-as user that has the permission for its role", async () => {
    const first = nodeOf(1);
    const through = ["-join", first.raftAddress, "-join-attempts", "1"];
    const nobody = await refusedStart(await add(anyRuntime, ""), through);
    expect([nobody.code, nobody.output]).toEqual([
      1,
      expect.stringMatching(/failed to join via node at .*: unauthorized \(did you forget to set -join-as\?\)\n/),
    ]);
    const voter = await refusedStart(await add(anyRuntime, "replica"), through);
    expect([voter.code, voter.output]).toEqual([
      1,
      expect.stringMatching(/failed to join via node at .*: unauthorized\n/),
    ]);
    await expectMembers(first, ["n1", "n2", "n3"]);
    const replica = await add(anyRuntime, "replica");
    await replica.start([...through, "-raft-non-voter"]);
    await expectMembers(first, ["n1", "n2", "n3", "n6?"]);
    await replica.stop();
    const leaver = await add(anyRuntime, "node");
    await leaver.start([...through, "-raft-cluster-remove-shutdown"]);
    expect(await leaver.stop()).toBe(0);
    await expectMembers(first, ["n1", "n2", "n3", "n6?"]);
  });

  test("a user who may only add read replicas can't replace a stopped voter", async () => {
    const [first, third] = [nodeOf(1), nodeOf(3)];
    await third.stop();
    const flags = ["-join", first.raftAddress, "-join-attempts", "1", "-raft-non-voter", "-node-id", third.id];
    const { output } = await refusedStart(await add(anyRuntime, "replica"), flags);
    expect(output).toContain(
      `node n3 at ${third.raftAddress} is a voter, and replacing or moving it needs the permission join`,
    );
    await third.start();
    await expectMembers(first, ["n1", "n2", "n3", "n6?"]);
  });

  test("the leader authorizes a forwarded request with the client's own credentials", async () => {
    const requests: readonly (readonly [method: string, path: string, body: string, refusal: string])[] = [
      ["POST", "/db/execute", '["CREATE TABLE IF NOT EXISTS foo(a)"]', "remote Execute not authorized\n"],
      ["POST", "/db/query", '["SELECT 1"]', "remote query not authorized\n"],
      ["POST", "/db/query?level=linearizable", '["SELECT 1"]', "remote query not authorized\n"],
      ["POST", "/db/request", '["SELECT 1"]', "remote query not authorized\n"],
      ["POST", "/db/request?level=weak", '["SELECT 1"]', "remote Request not authorized\n"],
      ["GET", "/db/backup", "", "remote backup not authorized\n"],
      ["POST", "/db/load", "CREATE TABLE IF NOT EXISTS bar(a)", "remote load not authorized\n"],
      ["DELETE", "/remove", '{"id":"n9"}', '{"error":"unauthorized"}'],
      ["POST", "/promote", '{"id":"n1"}', '{"error":"unauthorized"}'],
      ["POST", "/leader", "", '{"error":"unauthorized"}'],
    ];
    for (const follower of [nodeOf(2), nodeOf(3)]) {
      for (const [method, path, body, refusal] of requests) {
        const type = body.startsWith("[") ? { "content-type": "application/json" } : {};
        const send = (name: string) =>
          ask(follower, path, {
            method,
            headers: { authorization: basic(name), ...type },
            ...(body === "" ? {} : { body }),
          });
        const guest = await send("guest");
        expect([path, guest.status, guest.text]).toEqual([path, 401, refusal]);
        const nobody = await send("nobody");
        expect([path, nobody.status, nobody.text.slice(0, 13)]).toEqual([path, 401, "unauthorized:"]);
        if (path !== "/leader") expect([path, (await send("app")).status]).toEqual([path, 200]);
      }
    }
  });

  test("only the user who began a transaction can continue it", async () => {
    const send = async (node: number, path: string, name: string) =>
      ask(nodeOf(node), `/db/transaction${path}`, { method: "POST", headers: { authorization: basic(name) } });
    const { tx } = JSON.parse((await send(1, "", "app")).text);
    for (const node of [1, 2, 3]) {
      const { status, text } = await send(node, `/rollback?tx=${tx}&seq=1`, "bob");
      expect([status, text]).toEqual([401, "another user has begun this transaction\n"]);
    }
    expect((await send(2, `/rollback?tx=${tx}&seq=1`, "app")).status).toBe(200);
  });

  describe("a non-member that speaks the peer protocol", () => {
    const heard: string[] = [];
    const stranger = new PeerNetwork(
      { compression, peers, clock, timers },
      {
        id: nodeId("n2"),
        dataDirId: undefined,
        address: "localhost:1",
        listenHost: "localhost",
        listenPort: 0,
        connectTimeoutMs: 5_000,
        tls: null,
        hasher,
        clusterId: () => null,
      },
      {
        raft: () => {},
        called: async () => ({ type: "failed", error: { type: "unsupported" } }),
        memberStopped: () => {},
        log: (text) => heard.push(text),
      },
    );
    afterAll(() => stranger.close());

    async function endOf<N extends CallName>(
      name: N,
      args: CallArguments[N],
      authorization: string | null = null,
    ): Promise<string> {
      const { raftAddress } = nodeOf(1);
      const body = name === "statements" ? new TextEncoder().encode('["DROP TABLE foo"]') : null;
      const result = await stranger.call(raftAddress, name, args, { timeoutMs: 5_000, authorization, body });
      return result.type === "failed" ? result.error.type : result.type;
    }

    test("peer RPCs from a non-member need credentials, and only members can fetch snapshot pages", async () => {
      const parameters = parseParameters("timeout=1s");
      if (!parameters.ok) throw new Error(parameters.error);
      const requestOptions = parameters.value.requestOptions.query;
      const backup = { format: "binary", vacuum: false, tables: [], noleader: true } as const;
      const ask = { first: 1, hashes: new BigUint64Array(0) };
      const calls = [
        () => endOf("read-index", { term: term(1) }),
        () => endOf("statements", { kind: kinds.execute.json, requestOptions, write: null }),
        () => endOf("statements", { kind: kinds.query.json, requestOptions, write: null }),
        () => endOf("statements", { kind: kinds.query.json, requestOptions, write: null }, basic("node")),
        () => endOf("backup", backup),
        () => endOf("backup", backup, basic("node")),
        () => endOf("load", {}),
        () => endOf("remove", { id: "n3" }),
        () => endOf("stepdown", { target: null, wait: true }),
        () => endOf("join", { id: nodeId("n9"), address: "localhost:1", voter: true }),
        () => endOf("notify", { id: nodeId("n9"), address: "localhost:1", nonce: "0", clusterId: null }),
        () => endOf("snapshot-describe", { index: logIndex(1), term: 1 }, basic("app")),
        () => endOf("snapshot-ask", { index: logIndex(1), ask }),
        () => endOf("image-ask", { checksum: 0n, file: "x", ask }, "Cluster 0123456789abcdef"),
      ];
      for (const [nth, call] of calls.entries()) expect([nth, await call()]).toEqual([nth, "unauthorized"]);
      expect(await endOf("node-meta", {})).toBe("answered");
      expect(await endOf("backup", backup, basic("app"))).toBe("answered");
    });

    test("a node ignores Raft messages from a non-member, even if they carry a member's ID", async () => {
      const leader = await shared.cluster.leader();
      const before = await leader.view();
      stranger.setMembers([{ id: nodeId(leader.id), address: leader.raftAddress }]);
      const [from, to] = [nodeId("n2"), nodeId(leader.id)];
      for (let nth = 0; nth < 20; nth++) {
        stranger.send({ type: "timeout-now", from, to, term: term(1_000 + nth) }, null);
        await later(20);
      }
      expect(heard).toEqual([expect.stringMatching(/accepts only members of its cluster$/)]);
      expect(await leader.view()).toMatchObject({ state: "Leader", term: before?.term });
    });
  });
});
