import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";

const read = (path: string): string => readFileSync(join(import.meta.dirname, "../..", path), "utf8");
const page = read("docs/monitoring.md");
const metrics = read("docs/reference/metrics.md");

// `test/e2e/monitoring/monitoring-page.test.ts` compares the page's list with a node's answer.
test.each(["deploy/alerts.yaml", "deploy/grafana-dashboard.json"])(
  "every metric that %s uses is a documented one",
  (path) => {
    const names = read(path).match(/\b(?:quolite|process)_\w+/g) ?? [];
    expect(names.length).toBeGreaterThan(8);
    expect(names.filter((name) => !metrics.includes(`| \`${name.replace(/_(?:bucket|sum|count)$/, "")}\` |`))).toEqual(
      [],
    );
  },
);

test("the Prometheus configuration loads the alerts for its job, and the manual names each of them", () => {
  const { rule_files: files, scrape_configs: jobs } = parse(read("deploy/prometheus.yaml"));
  const text = read(`deploy/${files[0]}`);
  expect(new Set(text.match(/(?<=job=")\w+/g))).toEqual(new Set([jobs[0].job_name]));
  const rules: { alert: string }[] = parse(text).groups[0].rules;
  expect(page.match(/(?<=^\| `)Quolite\w+/gm)).toEqual(rules.map(({ alert }) => alert));
});
