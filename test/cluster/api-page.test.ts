// @module-tag gate
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { startNode, workspace } from "../process/node-fixture.ts";
import { numberOf, startCluster, threeNodes, write } from "./cluster-fixture.ts";
import { patient } from "./raft-timeouts.ts";

function blocksIn(language: string, name = "api.md"): readonly string[] {
  const page = readFileSync(join(import.meta.dirname, "../../docs", name), "utf8");
  return [...page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, "gms"))].map(([, block = ""]) => block);
}

test("the commands of docs/api.md work", async () => {
  const { port } = await startNode("node");
  const folder = workspace();
  // `test/clients/openapi.test.ts` runs the generator, in a fixed version.
  const commands = blocksIn("sh").filter((block) => !block.includes("openapi-typescript"));
  const outputs = commands.map((block) =>
    execFileSync("sh", ["-ec", block.replaceAll("localhost:4001", `localhost:${port}`)], {
      cwd: folder,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    }),
  );
  const [answer = ""] = blocksIn("json");
  expect(outputs[0]).toContain(answer.trim());
  expect(outputs.join("")).not.toContain('"error"');
  const [example = ""] = blocksIn("js");
  const program = join(folder, "example.mjs");
  writeFileSync(program, `${example.replace("localhost:4001", `localhost:${port}`)}\nexport { results };\n`);
  const { results } = await import(/* @vite-ignore */ pathToFileURL(program).href);
  expect(results).toEqual([{ columns: ["name"], types: ["text"], values: [["fiona"]] }]);
});

test("the safe retries of docs/guarantees.md write each row once while the leader dies", async () => {
  const cluster = await startCluster(threeNodes, patient);
  const [example = ""] = blocksIn("js", "guarantees.md");
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE done(key TEXT PRIMARY KEY)", "CREATE TABLE foo(id INTEGER PRIMARY KEY, n INTEGER)");
  const program = join(workspace(), "write-once.mjs");
  const urls = cluster.nodes.map(({ url }) => JSON.stringify(url));
  writeFileSync(program, example.replace(/^const nodes = .*$/m, `const nodes = [${urls.join()}];`));
  const { writeOnce } = await import(/* @vite-ignore */ pathToFileURL(program).href);
  const writes = Array.from({ length: 200 }, async (_, n) => {
    await new Promise((resolve) => setTimeout(resolve, n * 5));
    await writeOnce([["INSERT INTO foo(n) VALUES(?)", n]]);
  });
  await new Promise((resolve) => setTimeout(resolve, 300));
  await leader.kill();
  await Promise.all(writes);
  const counts = "SELECT count(*) * 1000 + count(DISTINCT n) FROM foo";
  expect(await numberOf(await cluster.leader(), counts, "?level=linearizable")).toBe(200_200);
  await expect(writeOnce(["INSERT INTO nowhere VALUES(1)"])).rejects.toThrow("no such table: nowhere");
});
