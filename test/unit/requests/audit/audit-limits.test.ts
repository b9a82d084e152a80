import { expect, test } from "vitest";
import { AuditLimits, type AuditLine } from "../../../../src/core/requests/audit/audit-limits.ts";

const drop: AuditLine = { kind: "drop", who: " user=ada", text: "DROP TABLE orders", line: "the drop" };

test.each<[string, number, (at: number) => Partial<AuditLine>]>([
  ["one migration in every tenant", 10, () => ({ text: "DROP TABLE old" })],
  ["tenants that migrate themselves", 50, (at) => ({ who: ` user=${at}`, text: "DROP TABLE old" })],
  ["another user's drops", 300, (at) => ({ who: " user=bob", text: `${at}` })],
  ["other changes", 1_000, (at) => ({ kind: "change", who: ` user=${at}`, text: `${at}` })],
  ["refusals", 10, (at) => ({ kind: "refusal", text: `${at}` })],
])("a flood is counted, and hides no drop: %s", (_name, shown, floodAt) => {
  const lines: string[] = [];
  const limits = new AuditLimits({ after: () => () => undefined }, (line) => lines.push(line));
  for (let at = 0; at < 10_000; at++) limits.add({ ...drop, line: "flood", ...floodAt(at) });
  limits.add(drop);
  expect(lines.splice(0).slice(shown)).toEqual(["the drop"]);
  limits.endWindow();
  expect(lines.length).toBeLessThanOrEqual(21);
  expect(lines.reduce((sum, line) => sum + Number(line.split("count=")[1]), shown)).toBe(10_000);
  limits.add({ ...drop, ...floodAt(0) });
  expect(lines.at(-1)).toBe("the drop");
});
