/** These tests use plain directories in the layout of cgroups, so no kernel enforces the limits. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { MemoryGroup } from "../support/memory-group.ts";

function machine(groups: string): string {
  const root = mkdtempSync(join(tmpdir(), "quolite-groups-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries({
    "proc/self/cgroup": groups,
    "sys/fs/cgroup/memory/own/memory.limit_in_bytes": "1",
    "sys/fs/cgroup/cgroup.subtree_control": "cpu memory\n",
    "sys/fs/cgroup/own/cgroup.subtree_control": "\n",
  })) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

test.each([
  ["v1", "4:memory:/own\n0::/\n", undefined, "memory/own", "limit_in_bytes", "total_rss"],
  ["v2", "0::/\n", undefined, "", "max", "anon"],
  ["v2 with a chosen parent", "0::/own\n", "/", "", "max", "anon"],
])(
  "the MemoryGroup helper sets the limit and reads the usage in cgroup %s",
  (_, groups, chosen, parent, limit, usage) => {
    const root = machine(groups);
    const group = MemoryGroup.create(4096, root, chosen);
    const dir = join(root, "sys/fs/cgroup", parent, `quolite-${process.pid}`);
    expect(readFileSync(`${dir}/memory.${limit}`, "utf8")).toBe("4096");
    writeFileSync(`${dir}/memory.stat`, `active_anon 1\n${usage} 7\n`);
    expect(group?.privateBytes).toBe(7);
  },
);

test("the MemoryGroup helper returns null if the parent cgroup has no memory controller", () => {
  expect(MemoryGroup.create(4096, machine("0::/own\n"), "/own")).toBeNull();
});
