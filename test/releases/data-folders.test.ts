// @module-tag gate
/** Data folders that earlier releases wrote open whole in this one. `scripts/check/save-data-folders.ts` made them. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { eventually, numberOf, query, write } from "../cluster/cluster-fixture.ts";
import { workspace } from "../process/node-fixture.ts";
import { MemberProcess } from "../support/cluster-process.ts";
import type { RuntimeName } from "../support/server-process.ts";
import { runtimesFor } from "../support/tier.ts";
import { savedFolders, unpack } from "./saved-folders.ts";

const Content = z.object({ contentSql: z.string(), content: z.record(z.string(), z.string()) });

/** Expects the saved content, a sound database, and that it takes new writes. */
async function expectWhole(node: MemberProcess, release: string, name: string): Promise<void> {
  const { contentSql, content } = Content.parse(
    JSON.parse(readFileSync(join(savedFolders, release, "content.json"), "utf8")),
  );
  const { text } = await query(node, contentSql, "?level=strong");
  const found = JSON.parse(text).results[0].values?.[0]?.[0] ?? text;
  expect(createHash("sha256").update(found).digest("hex"), found.slice(0, 200)).toBe(content[name]);
  expect((await query(node, "PRAGMA integrity_check")).text).toContain(`[["ok"]]`);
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
