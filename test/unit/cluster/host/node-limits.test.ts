import { expect, test } from "vitest";
import { nodeOptions, nodeSizes, poolLimits } from "../../../../src/core/cluster/host/node-limits.ts";
import { raftSettings } from "../../../../src/core/cluster/host/raft-settings.ts";
import { configOf } from "../../../support/config-fixture.ts";

test.each([
  ["10s", 10_000],
  ["0s", Number.POSITIVE_INFINITY],
  ["-1s", Number.POSITIVE_INFINITY],
])("with -raft-apply-timeout=%s a write waits %d ms for the writer", (flag, waitMs) => {
  const config = configOf([`-raft-apply-timeout=${flag}`]);
  const { options } = raftSettings(config, config.nodeId);
  expect(nodeOptions(config, options, nodeSizes(config, 0)).writes.enqueueTimeoutMs).toBe(waitMs);
});

const mib = 1024 * 1024;

test.each([
  [200_000, 16],
  [4096, 16],
  [4095, 8],
  [1000, 2],
  [300, 1],
  [0, 1],
])("with %d MiB of free disk a log segment has %d MiB", (freeMib, segmentMib) => {
  expect(nodeSizes(configOf([]), freeMib * mib).segmentBytes).toBe(segmentMib * mib);
  expect(nodeSizes(configOf(["-raft-log-segment=3145728"]), freeMib * mib).segmentBytes).toBe(3 * mib);
});

test.each([
  [128, 1],
  [300, 2],
  [512, 2],
  [1024, 5],
  [4096, 17],
])("a node with %d MiB of memory has at most %d reader threads", (mebibytes, readersMax) => {
  const config = configOf(["-readers=1", `-memory-max=${mebibytes}MiB`]);
  expect(poolLimits(config).readersMax).toBe(readersMax);
});

test.each([
  [256, 1, 7],
  [256, 9, 9],
  [1024, 9, 25],
])(
  "with a limit of %d open files and -readers=%d, a node has at most %d reader threads",
  (openFilesMax, readers, readersMax) => {
    const config = configOf([`-readers=${readers}`]);
    expect(poolLimits(config, openFilesMax).readersMax).toBe(readersMax);
  },
);
