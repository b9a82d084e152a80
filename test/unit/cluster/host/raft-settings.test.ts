import { expect, test } from "vitest";
import { nodeId } from "../../../../src/core/base/mod.ts";
import { raftSettings } from "../../../../src/core/cluster/host/raft-settings.ts";
import { checkRaftOptions } from "../../../../src/core/consensus/raft/mod.ts";
import { configOf } from "../../../support/config-fixture.ts";

test.each([
  [[]],
  [["-raft-heartbeat-timeout", "5ms", "-raft-election-timeout", "5ms", "-raft-leader-lease-timeout", "5ms"]],
  [["-raft-heartbeat-timeout", "1h", "-raft-election-timeout", "2h"]],
])("flags %j make valid Raft options", (flags) => {
  expect(checkRaftOptions(raftSettings(configOf(flags), nodeId("n1")).options)).toMatchObject({ ok: true });
});

test.each([
  [[], { tickMs: 50, commitTicks: 1 }],
  [["-raft-commit-timeout", "500ms"], { tickMs: 50, commitTicks: 10 }],
  [["-raft-commit-timeout", "20ms"], { tickMs: 20, commitTicks: 1 }],
  [["-raft-commit-timeout", "1ms"], { tickMs: 5, commitTicks: 1 }],
])(
  "the flags %j set the Raft tick length and how often the leader announces its commit index",
  (flags, { tickMs, commitTicks }) => {
    expect(raftSettings(configOf(flags), nodeId("n1"))).toMatchObject({ tickMs, options: { commitTicks } });
  },
);
