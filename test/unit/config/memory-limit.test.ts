import { expect, test } from "vitest";
import { memoryLimit } from "../../../src/core/config/mod.ts";
import { files } from "../../../src/runtime/shared/mod.ts";
import { systemTree } from "./system-tree.ts";

const machineBytes = 2 ** 34;

const stat = (bytes: number): string => `cache 0\nhierarchical_memory_limit ${bytes}\ntotal_rss 1\n`;

test.each<[string, Readonly<Record<string, string>>, number]>([
  ["another system", {}, machineBytes],
  [
    "cgroup v1, with the limits above",
    {
      "proc/self/cgroup": "5:cpu,memory:/a/b\n0::/\n",
      "sys/fs/cgroup/memory/a/b/memory.stat": stat(128e6),
      "sys/fs/cgroup/memory/memory.stat": stat(2 ** 63),
    },
    128e6,
  ],
  [
    "cgroup v1, in a container that does not show the group's path",
    { "proc/self/cgroup": "4:memory:/docker/17\n", "sys/fs/cgroup/memory/memory.stat": stat(64e6) },
    64e6,
  ],
  [
    "cgroup v2: the lowest limit up to the root",
    {
      "proc/self/cgroup": "0::/system.slice/quolite.service\n",
      "sys/fs/cgroup/system.slice/quolite.service/memory.max": "max\n",
      "sys/fs/cgroup/system.slice/memory.max": "300000000\n",
      "sys/fs/cgroup/memory.max": "400000000\n",
    },
    3e8,
  ],
  ["cgroup v2 in a container", { "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "96000000\n" }, 96e6],
  ["no limit", { "proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.max": "max\n" }, machineBytes],
])("%s", (_name, tree, bytes) => {
  expect(memoryLimit(files, machineBytes, systemTree(tree))).toBe(bytes);
});
