// @module-tag gate
/** Data folders that earlier releases wrote open whole in this one. `scripts/check/save-data-folders.ts` made them. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { ask, eventually, execute, numberOf, query, write } from "../cluster/cluster-fixture.ts";
import { workspace } from "../process/node-fixture.ts";
import { MemberProcess } from "../support/cluster-process.ts";
import type { RuntimeName } from "../support/server-process.ts";
import { runtimesFor } from "../support/tier.ts";
import { savedFolders, unpack } from "./saved-folders.ts";

const texts = z.record(z.string(), z.string());
const Databases = z.object({ list: z.array(z.unknown()), ordersSql: z.string(), orders: texts });
const Content = z.object({ contentSql: z.string(), content: texts, databases: Databases.optional() });

/** Returns the files of a data folder that hold the row of the dropped database. */
function filesWithSecret({ folder }: MemberProcess): readonly string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes("a dropped secret"))
    .map(({ name }) => name);
}

/** Expects the saved named databases, also once the dropped ones are erased, and that each takes new writes. */
async function expectDatabases(
  node: MemberProcess,
  { list, ordersSql, orders }: z.infer<typeof Databases>,
): Promise<void> {
  const expectOrders = async (): Promise<void> => {
    for (const [name, answer] of Object.entries(orders)) {
      expect((await query(node, ordersSql, `?db=${name}`)).text).toBe(answer);
      expect((await query(node, "PRAGMA integrity_check", `?db=${name}`)).text).toContain(`[["ok"]]`);
    }
  };
  expect(JSON.parse((await ask(node, "/databases")).text).databases).toEqual(list);
  await expectOrders();
  await eventually(async () => expect(await ask(node, "/erase", { method: "POST" })).toMatchObject({ status: 200 }));
  await eventually(() => expect(filesWithSecret(node)).toEqual([]));
  await expectOrders();
  for (const name of Object.keys(orders)) {
    expect((await execute(node, ["DELETE FROM orders WHERE id = 2"], `?db=${name}`)).text).toContain(
      '"rows_affected":1',
    );
  }
}

/** Expects the saved content, a sound database, and that it takes new writes. */
async function expectWhole(node: MemberProcess, release: string, name: string): Promise<void> {
  const { contentSql, content, databases } = Content.parse(
    JSON.parse(readFileSync(join(savedFolders, release, "content.json"), "utf8")),
  );
  const { text } = await query(node, contentSql, "?level=strong");
  const found = JSON.parse(text).results[0].values?.[0]?.[0] ?? text;
  expect(createHash("sha256").update(found).digest("hex"), found.slice(0, 200)).toBe(content[name]);
  expect((await query(node, "PRAGMA integrity_check")).text).toContain(`[["ok"]]`);
  if (databases !== undefined) await expectDatabases(node, databases);
  await write(node, "INSERT INTO item(name) VALUES('by a later release')");
  expect(await numberOf(node, "SELECT count(*) FROM item")).toBe(221);
}

async function member(id: string, runtime: RuntimeName, home: string, http?: number): Promise<MemberProcess> {
  const ports = http === undefined ? {} : { ports: { http, raft: http + 2 } };
  const node = await MemberProcess.create({ id, runtime, home, ...ports });
  onTestFinished(() => node.kill());
  return node;
}

describe.each(readdirSync(savedFolders))("data folders of %s", (release) => {
  test.each(["stopped", "killed"].flatMap((id) => runtimesFor("bun").map((runtime) => [id, runtime] as const)))(
    "a lone node that was %s, on %s",
    async (id, runtime) => {
      const home = workspace();
      unpack(release, id, home);
      const node = await member(id, runtime, home);
      await node.start();
      await expectWhole(node, release, id);
      await node.stop();
      await node.start();
      expect(await numberOf(node, "SELECT count(*) FROM item")).toBe(221);
    },
  );

  test("three members, of which the leader was killed", async () => {
    const home = workspace();
    const nodes: MemberProcess[] = [];
    for (const [id, http] of Object.entries({ n1: 19_411, n2: 19_415, n3: 19_419 })) {
      unpack(release, id, home);
      nodes.push(await member(id, "node", home, http));
    }
    await Promise.all(nodes.map((node) => node.start()));
    const [first] = nodes;
    if (first === undefined) throw new Error("a cluster has a first member");
    await expectWhole(first, release, "cluster");
    for (const node of nodes) {
      await eventually(async () => expect(await numberOf(node, "SELECT count(*) FROM item", "?level=none")).toBe(221));
      expect((await query(node, "PRAGMA integrity_check", "?level=none")).text).toContain(`[["ok"]]`);
    }
  });
});
