/** A data directory that a cluster key has secured, opened without the key. */
import { readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { OpenOptions } from "../../../src/core/library/mod.ts";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/packaged-library.ts";

const refusal = /secured with a cluster key.*open to everyone.*withoutClusterKey/;
const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

function fileWith(text: string): string {
  const path = join(workspace(), "file");
  writeFileSync(path, text);
  return path;
}
const keyFile = (): string => fileWith(`qlk_${"3c".repeat(32)}`);

async function securedDir(hasToken: boolean): Promise<string> {
  const dir = join(workspace(), "data");
  const db = await open({ dir, clusterKey: keyFile() });
  await db.execute("CREATE TABLE t(x)");
  if (hasToken) await db.tokens.create("app", { perms: ["query"] });
  await db.close();
  return dir;
}

/** Returns the status of an anonymous query to the node's own port, and the node's warnings. */
async function served(options: OpenOptions): Promise<readonly [number, string]> {
  const [httpAddr, lines] = [await address(), [] as string[]];
  const db = await open({ ...options, httpAddr, log: (line) => void lines.push(line) });
  const { status } = await fetch(`http://${httpAddr}/db/query?q=SELECT+1`, { headers: { connection: "close" } });
  await db.close();
  return [status, lines.filter((line) => line.includes("warning")).join()];
}

test("a node refuses to serve a data directory without its cluster key, unless -auth or withoutClusterKey is set", async () => {
  const dir = await securedDir(false);
  await expect(served({ dir })).rejects.toThrow(refusal);
  await expect(open({ dir, raftAddr: await address() })).rejects.toThrow(refusal);
  const warning = expect.stringContaining("secured with a cluster key");
  expect(await served({ dir, auth: fileWith("[]") })).toEqual([401, warning]);
  expect(await served({ dir, withoutClusterKey: true })).toEqual([200, warning]);
  expect(await served({ dir, clusterKey: keyFile() })).toEqual([401, ""]);
});

test("a node refuses to serve a 0.2.0 data directory that has access tokens if the cluster key is missing", async () => {
  const dir = await securedDir(true);
  rmSync(join(dir, "raft/secured"));
  await expect(served({ dir })).rejects.toThrow(refusal);
});

test("without its cluster key, an embedded node with no ports still runs queries, but db.fetch() returns 403", async () => {
  const db = await open({ dir: await securedDir(false) });
  expect(await db.query("SELECT count(*) AS n FROM t")).toEqual([{ n: 0 }]);
  const response = await db.fetch("/db/query?q=SELECT+1");
  expect([response.status, await response.text()]).toEqual([403, expect.stringContaining("-without-cluster-key")]);
  await db.close();
});

test("a secured node's backup loads into a node without a key with a warning, and its files are owner-only", async () => {
  const source = await open({ dir: await securedDir(true), clusterKey: keyFile() });
  const admin = await source.tokens.create("backup", { perms: ["backup"] });
  const backup = await source.fetch("/db/backup", { headers: { authorization: `Bearer ${admin.secret}` } });
  const body = await backup.arrayBuffer();
  await source.close();
  const [dir, lines] = [join(workspace(), "copy"), [] as string[]];
  const copy = await open({ dir, log: (line) => void lines.push(line) });
  expect((await copy.fetch("/db/load", { method: "POST", body })).status).toBe(200);
  await expect.poll(() => lines.join()).toContain("the loaded database has tokens");
  await copy.close();
  expect(await served({ dir })).toEqual([200, ""]);
  const names = [".", ...readdirSync(dir, { recursive: true, encoding: "utf8" })];
  expect(names.filter((name) => (statSync(join(dir, name)).mode & 0o077) !== 0)).toEqual([]);
});
