import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { Child, runtimes } from "./child.ts";
import { readVerdicts } from "./verdicts.ts";

// The files `…-cases.ts` contain these tests. They run inside each runtime, over its own adapters.
describe.each([
  "clock",
  "compression",
  "entropy",
  "files",
  "guest sockets",
  "peers",
  "peers with TLS",
  "process",
  "workers",
])("the runtime adapter for %s", (port) => {
  test.concurrent.for(runtimes)(
    `the runtime's adapter for ${port} passes all contract cases on %s`,
    async (runtime, { expect }) => {
      const child = new Child(runtime, "fixture.ts", [runtime, port]);
      await child.ended;
      const verdicts = readVerdicts(child.out);
      for (const { name, error } of verdicts) expect.soft(error, name).toBeNull();
      expect(verdicts.length).toBeGreaterThan(3);
    },
  );
});

describe.each(runtimes)("system calls and signals on %s", (runtime) => {
  const canTrace = spawnSync("strace", ["-e", "trace=none", "true"]).status === 0;
  test.skipIf(!canTrace)(
    "a file write, sync and read each make one system call, and the sync is an fdatasync",
    async () => {
      const dir = mkdtempSync(join(tmpdir(), "quolite-strace-"));
      try {
        const [path, trace] = [join(dir, "file"), join(dir, "trace")];
        const strace = ["strace", "--follow-forks", "--trace-path", path, "--output", trace, "--seccomp-bpf"];
        const calls = "fdatasync,fsync,sync_file_range,pwrite64,write,pread64,read,lseek,ftruncate";
        const child = new Child(runtime, "file-calls.ts", [runtime, path], [...strace, "--trace", calls]);
        expect(await child.ended, child.error).toBe(0);
        const called = readFileSync(trace, "utf8").matchAll(/^\d+ +(\w+)\(/gm);
        expect([...called].map(([, name]) => name)).toEqual(["pwrite64", "fdatasync", "pread64", "ftruncate"]);
      } finally {
        rmSync(dir, { recursive: true, force: true });
      }
    },
  );

  if (runtime === "bun")
    test.skipIf(process.platform !== "linux" || !canTrace)(
      "Bun's FFI call for a full drive flush on macOS makes the system call, and reports its errors",
      async () => {
        const dir = mkdtempSync(join(tmpdir(), "quolite-strace-"));
        try {
          const [path, trace] = [join(dir, "file"), join(dir, "trace")];
          const strace = ["strace", "--follow-forks", "--output", trace, "--trace", "fdatasync,fsync"];
          const child = new Child("bun", "flush-on-bun.ts", ["bun", path], strace);
          expect(await child.ended, child.error).toBe(0);
          expect(child.out).toBe("EBADF\n");
          const called = readFileSync(trace, "utf8").matchAll(/^\d+ +(f\w+)\(.*= (-?\d+)/gm);
          expect([...called].map(([, name, result]) => `${name} ${result}`)).toEqual([
            "fdatasync 0",
            "fdatasync -1",
            "fsync -1",
          ]);
        } finally {
          rmSync(dir, { recursive: true, force: true });
        }
      },
    );

  const ownMounts = ["unshare", "--mount", "sh", "-c"];
  const canMount = spawnSync("unshare", ["--mount", "true"]).status === 0;
  test.skipIf(!canMount)(
    "random bytes come from the kernel even if /dev/urandom is replaced by a regular file",
    async () => {
      const dir = mkdtempSync(join(tmpdir(), "quolite-random-"));
      try {
        const file = join(dir, "file");
        writeFileSync(file, "");
        const mount = [...ownMounts, `mount --bind ${file} /dev/urandom && exec "$@"`, "sh"];
        const child = new Child(runtime, "fixture.ts", [runtime, "entropy"], ["timeout", "20", ...mount]);
        expect(await child.ended, child.error).toBe(0);
        expect(readVerdicts(child.out)).not.toEqual([]);
        for (const { name, error } of readVerdicts(child.out)) expect.soft(error, name).toBeNull();
      } finally {
        rmSync(dir, { recursive: true, force: true });
      }
    },
  );

  test("a hung file operation doesn't keep the process from exiting", async () => {
    const dir = mkdtempSync(join(tmpdir(), "quolite-fifo-"));
    try {
      const path = join(dir, "fifo");
      execFileSync("mkfifo", [path]);
      const child = new Child(runtime, "hung-disk.ts", [runtime, path]);
      expect(await child.ended, child.error).toBe(runtime === "node" ? "SIGTERM" : 0);
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  });

  test("the process receives repeated signals, and flushes all of its output before it exits", async () => {
    const child = new Child(runtime, "signals-fixture.ts", [runtime]);
    expect(await child.line(0)).toBe("ready");
    child.process.kill("SIGTERM");
    expect(await child.line(1)).toBe("SIGTERM");
    child.process.kill("SIGINT");
    expect(await child.line(2)).toBe("SIGINT");
    child.process.kill("SIGTERM");
    expect(await child.ended).toBe(7);
    expect(child.out.length).toBe("ready\nSIGTERM\nSIGINT\nSIGTERM\n".length + 2_000_000);
    expect(child.error).toBe("over\n");
  });
});
