/** The manual's commands that save a backup, pasted into a shell without `set -e`, against a server that fails. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";

const root = join(import.meta.dirname, "../../..");
const docs = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" });
const pages = ["README.md", ...docs.map((name) => `docs/${name}`)].filter((path) => path.endsWith(".md"));

const textOf = (page: string): string => readFileSync(join(root, page), "utf8");
const functions = pages.flatMap((page) => textOf(page).match(/^\w+\(\) \{.*\}$/gm) ?? []);

/** Blocks and inline commands that download or restore a backup into a file, each after the manual's shell functions. */
const commands = pages.flatMap((page) => {
  const snippets = textOf(page).match(/(?<=^```sh\n).*?(?=^```$)|(?<=[^`]`)curl [^`]*/gms) ?? [];
  return snippets
    .filter((snippet) => /\/db\/backup.* (-o|>)|quolite restore.* -o [\s\S]*\/db\/load/.test(snippet))
    .map((snippet) => ({ page, script: ["quolite() { false; }", ...functions, snippet].join("\n") }));
});

const header = "SQLite format 3\0";
const failures: Readonly<Record<string, (response: ServerResponse) => void>> = {
  "an error": (response) => response.writeHead(500).end("database or disk is full"),
  "a truncated response": (response) => response.write(header, () => response.destroy()),
};

/** Expects a script to fail, without a write to the server or a change to earlier backups. */
async function expectHarmless(script: string, respond: (response: ServerResponse) => void): Promise<void> {
  const methods = new Set<string | undefined>();
  const server = createServer((request, response) => {
    methods.add(request.method);
    respond(response);
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const cwd = workspace();
  const earlier = (script.match(/\w+\.sqlite/g) ?? []).map((name) => join(cwd, name));
  for (const path of earlier) writeFileSync(path, "earlier");
  const local = script.replaceAll("localhost:4001", `127.0.0.1:${port}`);
  await expect(promisify(execFile)("sh", ["-c", local], { cwd }), script).rejects.toThrow();
  expect([...methods], script).toEqual(script.includes("/db/backup") ? ["GET"] : []);
  for (const path of earlier) expect(readFileSync(path, "utf8"), script).toBe("earlier");
}

test.each(Object.entries(failures))(
  "every backup command in the manual fails without overwriting the previous file after %s",
  async (_, respond) => {
    expect(commands.length).toBeGreaterThanOrEqual(7);
    for (const { script } of commands) await expectHarmless(script, respond);
  },
);

test("no procedure in the manual deletes a database whose backup is corrupt", async () => {
  const deleting = commands.filter(({ script }) => script.includes("DELETE"));
  expect(deleting.map(({ page }) => page)).toEqual(["docs/databases.md"]);
  for (const { script } of deleting) await expectHarmless(script, (response) => response.end(header.repeat(256)));
});
