import { expect, test } from "vitest";
import { threadDelays } from "../../../src/core/ports/mod.ts";
import { files } from "../../../src/runtime/shared/mod.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";

test("a thread's delays are its own disk reads and its time without a core, as far as the system reports them", () => {
  const disk = new FaultyFiles();
  disk.put("/proc/self/io", Buffer.from("read_bytes: 999999\n"));
  expect(threadDelays(disk)).toBeNull();
  disk.put("/proc/thread-self/io", Buffer.from("rchar: 7\nread_bytes: 8192\nwrite_bytes: 0\n"));
  expect(threadDelays(disk)).toEqual({ diskReadBytes: 8192, preemptedMs: 0 });
  disk.put("/proc/thread-self/schedstat", Buffer.from("90000000 2500000 17\n"));
  expect(threadDelays(disk)).toEqual({ diskReadBytes: 8192, preemptedMs: 2.5 });
});

test.runIf(process.platform === "linux")("Linux reports a thread's delays", () => {
  expect(threadDelays(files)).toEqual({ diskReadBytes: expect.any(Number), preemptedMs: expect.any(Number) });
});
