import { expect, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";
import { commandFor } from "../../support/server-process.ts";

test("the commands of docs/clustering.md and docs/backup.md replace and restart nodes of a secured cluster, and restore a backup", async () => {
  const page = await commandsOf("docs/clustering.md");
  const [start = "", list = ""] = page.under("Joining nodes one by one");
  const shell = new PageShell(workspace());
  const run = (heading: string): Promise<string> => shell.run(page.under(heading).join(""));
  const admin = (port: number, path: string, flags = ""): Promise<string> =>
    shell.run(`admin 'https://localhost:${page.port(port)}${path}' ${flags} || true`);
  const joins = (): number => shell.output.split("successfully joined cluster").length - 1;
  await shell.run(`quolite() { ${commandFor("bun", "src/runtime/bun/main.ts").join(" ")} "$@"; }`);

  await shell.run(start);
  await expect.poll(joins).toBe(2);
  expect((await shell.run(list)).match(/"reachable": true/g)).toHaveLength(3);

  expect(await run("Losing a minority")).toContain('{"results":[{');
  expect(await admin(4001, "/nodes")).toContain('"reachable":false');
  await run("Replacing a lost disk");
  await expect.poll(joins).toBe(3);
  const notes = (): Promise<string> => admin(4005, "/db/query?level=linearizable&q=SELECT+count(*)+FROM+notes");
  expect(await notes()).toContain('"values":[[0]]');

  // The page says how its commands change for a cluster with a key.
  const blocks = (await commandsOf("docs/backup.md", page)).under("Manual backups");
  const [backup = "", load = ""] = blocks.map((block) => block.replace(/^curl( -\S+)+ /, "admin https://"));
  await shell.run(backup);
  await admin(4001, "/db/execute", `-d '["DROP TABLE notes"]'`);
  expect(await notes()).toContain("no such table");
  // An election on a busy machine fails a load. One that has succeeded must show.
  await expect.poll(() => shell.run(load), { interval: 1000 }).toContain('{"results":[]}');
  expect(await notes()).toContain('"values":[[0]]');

  expect(await run("A rolling restart")).toMatch(/\[\+\]sync ok.*"v\d+\.\d+\.\d+"/s);

  await run("Promoting and demoting a node");
  expect((await admin(4001, "/nodes")).match(/"voter":true/g)).toHaveLength(3);
  await run("Removing a node");
  expect((await admin(4001, "/nodes")).match(/"reachable":/g)).toHaveLength(2);
});
