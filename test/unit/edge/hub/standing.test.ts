import { expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import { standingOf } from "../../../../src/core/edge/hub/standing.ts";

const common = { clusterId: "a", currentTerm: term(3), term: term(2), checksum: 7n };

test.each([
  ["has an earlier state", {}, {}, "in-log"],
  ["is older than the last checkpoint", {}, { checksum: null }, "in-log"],
  ["is older than the log", {}, { term: null, checksum: null }, "before-log"],
  ["is empty", { clusterId: null, index: logIndex(0) }, {}, "before-log"],
  ["has more entries", { index: logIndex(21) }, {}, "ahead"],
  ["knows a later term", { currentTerm: term(4) }, {}, "ahead"],
  ["comes from another cluster", { clusterId: "b", index: logIndex(21) }, {}, "other-history"],
  ["has another term at its index", { term: term(1) }, {}, "other-history"],
  ["has other pages in the same term", { checksum: 8n }, {}, "other-history"],
  ["could not apply its last entries", { state: "contradicted" }, {}, "other-history"],
] as const)("the standing of a guest that %s", (_, guest, hub, standing) => {
  const position = { ...common, index: logIndex(10), state: "ready", ...guest } as const;
  expect(standingOf(position, { ...common, commitIndex: logIndex(20), ...hub })).toBe(standing);
});
