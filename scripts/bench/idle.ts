/** Memory and CPU time of idle nodes. */

import type { ServerProcess } from "../../test/support/server-process.ts";
import type { Result } from "./node.ts";

const settleMs = 2000;
const watchMs = 10_000;

export interface IdleUse {
  readonly cpuPercent: number;
  readonly residentBytes: number;
}

const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** Measures all servers during the same ten seconds. */
export async function idleUse(servers: readonly ServerProcess[]): Promise<readonly IdleUse[]> {
  await pause(settleMs);
  const before = servers.map((server) => server.usage().cpuMs);
  await pause(watchMs);
  return servers.map((server, place) => {
    const { cpuMs, residentBytes } = server.usage();
    return { cpuPercent: ((cpuMs - (before[place] ?? 0)) / watchMs) * 100, residentBytes };
  });
}

/** Returns the rows of one node. `suffix` names the node. */
export function idleResults(suffix: string, use: IdleUse, oneNode?: IdleUse): readonly Result[] {
  const beside = (value: number | undefined): Pick<Result, "oneNode"> =>
    value === undefined ? {} : { oneNode: value };
  const megabytes = (bytes: number | undefined): number | undefined => (bytes === undefined ? bytes : bytes / 1e6);
  return [
    {
      name: `idle-cpu${suffix}`,
      value: use.cpuPercent,
      unit: "% of a core",
      ...beside(oneNode?.cpuPercent),
      note: `over ${watchMs / 1000} s`,
    },
    {
      name: `idle-memory${suffix}`,
      value: use.residentBytes / 1e6,
      unit: "MB",
      ...beside(megabytes(oneNode?.residentBytes)),
      note: "resident",
    },
  ];
}
