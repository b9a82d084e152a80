import { expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";

test("the commands of the README and the tutorial start a node, survive kill -9, and fail over in a cluster", {
  timeout: 600_000,
}, async () => {
  const readme = await commandsOf("README.md");
  const [start = "", first = ""] = readme.under("Quick start");
  const { under, port } = await commandsOf("docs/getting-started.md", readme);
  const [restart = "", notes = ""] = under("Run your first queries");
  const [file = ""] = under("Import a file");
  const [kill = ""] = under("Recover from a crash");
  const [cluster = "", writes = "", failover = ""] = under("Run a three-node cluster");
  const shell = new PageShell(workspace());
  const isReady = (named: number) => async (): Promise<void> => {
    const response = await fetch(`http://127.0.0.1:${port(named)}/readyz`).catch(() => null);
    expect(response?.status, shell.output).toBe(200);
  };

  // The page uses the default ports, which may be taken here.
  const [serve = ""] = start.trim().split("\n");
  const addresses = `-http-addr localhost:${port(4001)} -raft-addr localhost:${port(4002)}`;
  await shell.run(`${serve.replace(/#.*/, "")} ${addresses} &`);
  await eventually(isReady(4001));
  const row =
    '{"results":[{"columns":["id","name","age"],"types":["integer","text","integer"],"values":[[1,"fiona",20]]}]}';
  expect(await shell.run(first)).toContain(row);
  expect(await shell.run(notes)).toContain('"rows":[{"id":1,"text":"hello"}]');
  expect(await shell.run(file)).toContain("id,name,born,weight\r\n1,Rex,2020-01-31,12.5");
  await shell.run(kill);
  await shell.run(`${restart.trim()} ${addresses} &`);
  await eventually(isReady(4001));
  const [, , read = ""] = first.trim().split("\n");
  expect(await shell.run(read)).toContain(row);
  await shell.run(kill);

  // On a busy machine, starting from the source can take longer than the others try to join.
  const [firstNode = "", ...otherNodes] = cluster.split("\n");
  await shell.run(firstNode);
  await eventually(isReady(4001));
  await shell.run(otherNodes.join("\n"));
  for (const named of [4003, 4005]) await eventually(isReady(named));
  expect(await shell.run(writes)).toContain('"rows_affected":1');
  const output = await shell.run(failover);
  expect(output).toContain('"values":[[1,"fiona"],[2,"sinead"]]');
  expect(output).toMatch(/"n1": \{[^}]*"reachable": false/);
});
