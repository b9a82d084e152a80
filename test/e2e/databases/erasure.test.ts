import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ask, eventually, startCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntimes } from "../../support/tier.ts";

const post = async (node: MemberProcess, path: string, body?: unknown, method = "POST"): Promise<string> => {
  const headers = { "content-type": "application/json" };
  const { status, text } = await ask(node, path, { method, headers, body: JSON.stringify(body) ?? null });
  return `${status} ${text.trim()}`;
};

/** Returns the files in a data directory that contain the text. */
const filesWith = ({ dir }: MemberProcess, text: string): string[] =>
  readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes(text))
    .map(({ name }) => name);

/** Reads a stream of changes until it has the text. */
async function changesUntil(node: MemberProcess, search: string, text: string): Promise<string> {
  const response = await fetch(`${node.url}/db/changes?${search}`, { headers: { accept: "application/x-ndjson" } });
  let read = "";
  for await (const chunk of response.body ?? []) {
    read += Buffer.from(chunk).toString();
    if (read.includes(text)) break;
  }
  return read;
}

test("/erase removes a dropped database from every node's files, and other databases keep their change history", async () => {
  const cluster = await startCluster(anyRuntimes, longRaftTimeouts);
  const [leader, absent] = [await cluster.leader(), await cluster.follower()];
  const write = (name: string, word: string, bytes = 10): Promise<string> =>
    post(leader, `/db/execute?db=${name}`, [
      "CREATE TABLE IF NOT EXISTS t(v)",
      `INSERT INTO t VALUES(replace(hex(zeroblob(${bytes})), '00', '${word}'))`,
    ]);
  for (const name of ["gone", "kept"]) await post(leader, `/databases/${name}`);
  const since = /"index":(\d+)/.exec(await changesUntil(leader, "db=kept", "index"))?.[1];
  for (const bytes of [10, 1000, 1_500_000, 10])
    await Promise.all([write("gone", "SECRET", bytes), write("kept", "public")]);
  for (const node of cluster.nodes) await post(node, "/snapshot");
  await post(leader, "/databases/gone", { name: "renamed" }, "PATCH");
  await write("renamed", "SECRET");
  expect(filesWith(absent, "SECRET").join()).toMatch(/(?=.*\.rows)(?=.*\.log)(?=.*db\.sqlite)/);

  await absent.kill();
  await post(leader, "/databases/renamed", undefined, "DELETE");
  await eventually(async () =>
    expect(await post(leader, "/erase?timeout=1s")).toMatch(/^503 .*still in progress: node n\d at .* does not answer/),
  );
  await absent.start();
  await eventually(async () => expect(await post(absent, "/erase")).toBe('200 {"erased":true}'));
  expect(cluster.nodes.map((node) => filesWith(node, "SECRET"))).toEqual([[], [], []]);
  expect((await ask(leader, "/db/backup")).text).not.toContain("SECRET");

  // After a crash, the log continues after its erased part.
  for (const node of cluster.nodes) await node.kill();
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await eventually(async () => expect(await write("kept", "last", 1)).toContain('"rows_affected":1'));
  for (const node of cluster.nodes) {
    const history = await changesUntil(node, `db=kept&since=${since}`, '"last"');
    expect([history.match(/"v":"public/g)?.length, history.includes("reset")]).toEqual([4, false]);
  }
});
