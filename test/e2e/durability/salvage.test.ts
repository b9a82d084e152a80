import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";

test("the manual's steps bring back a single node with a hole in its log", async () => {
  const home = workspace();
  const node = await startNode("bun", join(home, "data"));
  await post(node.url, "/db/execute", ["CREATE TABLE t(word)"]);
  for (const word of ["before", "in the hole", "after"])
    await post(node.url, "/db/execute", [`INSERT INTO t VALUES('${word}')`]);
  await node.end("SIGKILL");
  const segment = "log/0000000000000001.log";
  const bytes = readFileSync(join(home, "data", segment));
  bytes[bytes.indexOf("in the hole")] = 0;
  writeFileSync(join(home, "data", segment), bytes);

  const page = await commandsOf("docs/troubleshooting.md");
  const [save = "", start = "", load = ""] = page.under("Salvaging a single node");
  const shell = new PageShell(home);
  const address = `127.0.0.1:${page.port(4001)}`;
  const run = `quolite -http-addr ${address} -raft-addr 127.0.0.1:${page.port(4002)} data`;
  expect(await shell.run(`! ${run} 2>&1`)).toContain("quolite check -salvage FILE DIR");
  writeFileSync(join(home, "data/raft/node.json"), "\0");
  expect(await shell.run(save)).toContain("missing: all writes after entry");
  expect(await shell.run(`! ${save.trim()} 2>&1`)).toContain("salvaged.sqlite exists");
  expect(await shell.run("ln -s data link; ! quolite check -salvage link/log/x data 2>&1")).toContain(
    "inside the data",
  );
  expect(readdirSync(home).sort()).toEqual(["data", "link", "salvaged.sqlite"]);
  await shell.run(start.replace("quolite data", `${run} &`));
  await shell.run(load);
  expect(await post(`http://${address}`, "/db/query", ["SELECT * FROM t"])).toContain('[["before"]]');
  expect(readFileSync(join(home, "data-damaged", segment)).equals(bytes)).toBe(true);
});
