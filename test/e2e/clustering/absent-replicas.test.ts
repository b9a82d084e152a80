import { expect, test } from "vitest";
import { eventually, startCluster } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { variant } from "../../support/variants.ts";

test("absent read replicas hold up only /erase, and no first named database, token or vector index, after the leader's restart", async () => {
  const cluster = await startCluster(["bun"], clusterKeyFlags());
  const hub = cluster.node(1);
  const joining = ["-raft-non-voter", "-join", hub.raftAddress];
  const replicas = [await cluster.add("bun", joining), await cluster.add("bun", joining)];
  await Promise.all(replicas.map((replica) => replica.start()));
  await cluster.end();
  await hub.start();

  await asAdmin(hub, "/databases/acme", {});
  await asAdmin(hub, "/tokens/shop", { perms: ["query"] });
  await asAdmin(hub, "/tokens/sensor", { perms: ["execute"], tables: { t: ["insert"] } });
  const schema = ["CREATE TABLE t(v F32_BLOB(2))", "CREATE INDEX near ON t(libsql_vector_idx(v))"];
  expect(JSON.stringify(await asAdmin(hub, "/db/execute", schema))).not.toContain("error");
  const away = { role: "unreachable", voter: false };
  expect((await asAdmin(hub, "/cluster")).nodes).toMatchObject([{ voter: true }, away, away]);
  await asAdmin(hub, "/databases/acme", {}, "DELETE");
  await eventually(() => expect(asAdmin(hub, "/erase?timeout=1s", {})).rejects.toThrow("does not answer"));

  await Promise.all(replicas.map((replica) => replica.start()));
  await eventually(() => asAdmin(hub, "/erase", {}));
});

variant("a replica that the leader can't reach names the cure, and gets its data at the right address", async () => {
  const cluster = await startCluster(["bun"]);
  const hub = cluster.node(1);
  const replica = await cluster.add("bun", ["-raft-non-voter", "-join", hub.raftAddress]);
  const server = await replica.launch(["-raft-adv-addr", `localhost:${await freePort()}`]);
  await eventually(() => expect(server.output).toMatch(/warning: .* gets no data.* -raft-adv-addr .* -hub/));
  expect(server.output.match(/successfully joined/g)).toHaveLength(1);
  await replica.stop();
  await replica.start();
  expect((await asAdmin(hub, "/nodes?nonvoters")).n2).toMatchObject({ reachable: true });
});
