import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";

function blocksIn(language: string, name = "api.md"): readonly string[] {
  const page = readFileSync(join(import.meta.dirname, "../../../docs", name), "utf8");
  return [...page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, "gms"))].map(([, block = ""]) => block);
}

test("the commands of docs/api.md and docs/import-export.md work", async () => {
  const { port } = await startNode(anyRuntime);
  const dir = workspace();
  const commands = [...blocksIn("sh"), ...blocksIn("sh", "import-export.md")];
  const outputs = commands.map((block) =>
    execFileSync("sh", ["-ec", block.replaceAll("localhost:4001", `localhost:${port}`)], {
      cwd: dir,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    }),
  );
  const [answer = ""] = blocksIn("json");
  expect(outputs[0]).toContain(answer.trim());
  expect(outputs.join("")).not.toContain('"error"');
  const [example = ""] = blocksIn("js");
  const program = join(dir, "example.mjs");
  writeFileSync(program, `${example.replace("localhost:4001", `localhost:${port}`)}\nexport { results };\n`);
  const { results } = await import(/* @vite-ignore */ pathToFileURL(program).href);
  expect(results).toEqual([{ columns: ["name"], types: ["text"], values: [["fiona"]] }]);
});

test("the request with an idempotency key in docs/guarantees.md writes only once when it is repeated", async () => {
  const { port } = await startNode(anyRuntime);
  const sh = (command: string) =>
    execFileSync("sh", ["-ec", command.replace(":4001", `:${port}`)], { encoding: "utf8", stdio: "pipe" });
  sh(`curl localhost:4001/db/execute -d '["CREATE TABLE stock AS SELECT 10 AS n"]'`);
  const [read = "", write = ""] = blocksIn("sh", "guarantees.md");
  expect(sh(write)).toBe(sh(write));
  expect(sh(read)).toContain("[[9]]");
});
