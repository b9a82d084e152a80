import { expect, test } from "vitest";
import { readAheadWarning } from "../../../src/core/config/mod.ts";
import { files } from "../../../src/runtime/shared/mod.ts";
import { systemTree } from "./system-tree.ts";

const mounts = `22 28 0:21 / /proc rw,relatime - proc proc rw
28 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw
31 28 8:1 / /opt/my\\040programs rw - ext4 /dev/sda1 rw
`;

/** Returns the warning for a program on the disk `vda`, with the settings of both disks in KB. */
function warningFor(executable: string, machineMb: number, vdaKb: number, sdaKb = vdaKb): string | null {
  const root = systemTree({
    "proc/self/mountinfo": mounts,
    "sys/dev/block/254:0/queue/read_ahead_kb": `${vdaKb}\n`,
    "sys/dev/block/8:1/partition": "1\n",
    // In the real sysfs, `8:1` is a link into the directory of its disk.
    "sys/dev/block/queue/read_ahead_kb": `${sdaKb}\n`,
  });
  return readAheadWarning(files, { executable, machineMemoryBytes: machineMb * 2 ** 20 }, root);
}

/** The names of disks contain a colon, which Windows refuses in a file name. */
const withDisks = test.skipIf(process.platform === "win32");

withDisks("a node with little memory warns about a large disk read-ahead, and names the setting to change", () => {
  expect(warningFor("/usr/bin/quolite", 128, 8192)).toBe(
    "the disk with /usr/bin/quolite reads ahead 8192 KB, which is slow with little memory; write 128 into /sys/dev/block/254:0/queue/read_ahead_kb",
  );
  expect(warningFor("/usr/bin/quolite", 128, 128)).toBeNull();
  expect(warningFor("/usr/bin/quolite", 4096, 8192)).toBeNull();
});

withDisks("the read-ahead warning checks the disk that holds the executable, even on a partition", () => {
  expect(warningFor("/opt/my programs/quolite", 128, 128, 4096)).toMatch(/4096 KB.*\/8:1\/\.\.\/queue/);
  expect(warningFor("/opt/my programs/quolite", 128, 4096, 128)).toBeNull();
  expect(warningFor("/opt/my programs (old)/quolite", 128, 4096, 128)).toContain("254:0");
});
