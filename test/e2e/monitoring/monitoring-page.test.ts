import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";

const docs = join(import.meta.dirname, "../../../docs");
const page = readFileSync(join(docs, "reference/metrics.md"), "utf8");
const dashboard = readFileSync(join(docs, "../deploy/grafana-dashboard.json"), "utf8");

test("docs/reference/metrics.md lists every metric of /metrics, and the Grafana dashboard uses only existing labels", async () => {
  const plan = join(workspace(), "backup.json");
  writeFileSync(plan, JSON.stringify({ type: "file", interval: "1h", sub: { dir: workspace(), name: "db.gz" } }));
  const backups = ["-replicate", `file://${workspace()}`, "-auto-backup", plan];
  const certificate = join(import.meta.dirname, "../../fixtures/tls/node");
  const tls = ["-node-cert", `${certificate}.pem`, "-node-key", `${certificate}-key.pem`];
  const { url } = await startNode("node", undefined, [...backups, ...tls, "-cdc-config", "stdout"]);
  await post(url, "/db/execute", ["CREATE TABLE t (a)"]);
  await eventually(async () => expect(await (await fetch(`${url}/metrics`)).text()).toContain("shipping_lag_entries"));
  const text = await (await fetch(`${url}/metrics`)).text();
  const printed = [...text.matchAll(/^# HELP (\S+) (.*)$/gm)].map(([, name, help]) => `| \`${name}\` | ${help} |`);
  const listed = page.match(/^\| `(?:quolite|process)_[a-z_]+` \| .*$/gm);
  // Only a follower has this metric.
  const contact =
    "| `quolite_raft_leader_contact_seconds` | On a follower: time since the last message from the leader |";
  // `guest-operations.test.ts` compares those that only a node with guests, tokens and quotas has.
  expect(listed?.filter((line) => !/quolite_(?:guest|token|quota)/.test(line))).toEqual([...printed, contact].sort());

  // Known labels: those printed, those that Prometheus adds, and those of series that a single node does not have.
  const known = new Set([
    "instance",
    "le",
    "node",
    "token",
    "db",
    ...[...text.matchAll(/[{,](\w+)="/g)].map(([, label]) => label),
  ]);
  const { panels }: { panels: { targets?: { expr: string; legendFormat: string }[] }[] } = JSON.parse(dashboard);
  const queries = panels.flatMap(({ targets = [] }) => targets);
  expect(queries.length).toBeGreaterThan(20);
  for (const { expr, legendFormat } of queries) {
    const grouped = [...expr.matchAll(/by \(([^)]*)\)/g)].flatMap(([, labels = ""]) => labels.split(", "));
    const matched = [...expr.matchAll(/[{ ](\w+)(?:=~|!=|=)"/g)].map(([, label]) => label);
    const shown = [...legendFormat.matchAll(/\{\{(\w+)\}\}/g)].map(([, label]) => label);
    for (const label of [...grouped, ...matched, ...shown]) expect(known, expr).toContain(label);
  }
});
