/** What a tenant that comes, goes or floods costs the node and the other tenants. */
import { expect, test } from "vitest";
import { ask, startCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";

async function post(node: MemberProcess, path: string, body?: unknown): Promise<string> {
  const headers = { "content-type": "application/json" };
  return (await ask(node, path, { method: "POST", headers, body: JSON.stringify(body) ?? null })).text;
}

test("dropping and erasing a small tenant writes less than 4 MB, also after a restart", async () => {
  const node = await (await startCluster(["bun"])).leader();
  for (const name of ["first", "second", "third"]) {
    await post(node, `/databases/${name}`);
    await post(node, `/db/execute?db=${name}`, ["CREATE TABLE t AS SELECT 1"]);
  }
  // This waits for the spare segments of a new node.
  await post(node, "/erase");
  for (const name of ["first", "second", "third"]) {
    if (name === "second") await node.stop().then(() => node.start());
    const before = node.server.usage().writtenBytes;
    await ask(node, `/databases/${name}`, { method: "DELETE" });
    expect(await post(node, "/erase")).toBe('{"erased":true}');
    expect(node.server.usage().writtenBytes - before).toBeLessThan(4e6);
  }
});

test("a tenant that floods the receipts makes only its own old writes unknown, also after a restart", async () => {
  const node = await (await startCluster(["bun"])).leader();
  const send = (name: string, key: string, sql: string) =>
    post(node, `/db/execute?db=${name}`, { once: [key, 1], request: [sql] });
  for (const name of ["quiet", "loud"]) {
    await post(node, `/databases/${name}`);
    await post(node, `/db/execute?db=${name}`, ["CREATE TABLE counter AS SELECT 0 AS n"]);
  }
  const bump = "UPDATE counter SET n = n + 1 RETURNING n";
  const { ticket } = JSON.parse(await send("quiet", `quolite-at-${"0".repeat(55)}`, bump));
  const newKey = () => `quolite-at-${crypto.randomUUID().replaceAll("-", "")}${ticket}`;
  const key = newKey();
  for (const name of ["quiet", "loud"]) expect(await send(name, key, bump)).toContain("[[1]]");
  const flood = () => send("loud", newKey(), "UPDATE counter SET n = n RETURNING hex(randomblob(1900))");
  for (let round = 0; round < 45; round++) await Promise.all(Array.from({ length: 50 }, flood));
  for (const next of [2, 3]) {
    expect(await send("quiet", key, bump)).toContain("[[1]]");
    expect(await send("quiet", newKey(), bump)).toContain(`[[${next}]]`);
    expect(await send("loud", key, bump)).toContain("older than the leader's receipts");
    await post(node, "/snapshot");
    await node.kill();
    await node.start();
  }
  expect(await post(node, "/db/query?db=loud", ["SELECT n FROM counter"])).toContain("[[1]]");
});
