/** The executable of the container image, in a root directory that has only musl and the C++ library. */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { execute } from "../../support/http-calls.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";

/** Debian has no C++ library for musl. Its library for glibc also needs these symbols, and looks for them in glibc's loader. */
const glibcStubs = `char __libc_single_threaded, __cpu_model[16];
  void __cpu_indicator_init(void) {}
  int __cxa_thread_atexit_impl(void) { return 0; }
  int _dl_find_object(void) { return -1; }
  void arc4random(void) { __builtin_trap(); }
  void __strftime_l(void) { __builtin_trap(); }`;

function makeRoot(): string {
  const root = workspace();
  for (const dir of ["bin", "data", "dev", "etc", "lib", "proc"]) mkdirSync(join(root, dir));
  chmodSync(root, 0o755);
  chmodSync(join(root, "data"), 0o1777);
  writeFileSync(join(root, "etc/hosts"), "127.0.0.1 localhost\n");
  symlinkSync("quolite", join(root, "bin/rqlite"));
  copyFileSync("/lib/ld-musl-x86_64.so.1", join(root, "lib/ld-musl-x86_64.so.1"));
  for (const name of ["libstdc++.so.6", "libgcc_s.so.1"])
    copyFileSync(`/usr/lib/x86_64-linux-gnu/${name}`, join(root, "lib", name));
  const stubs = join(root, "lib/ld-linux-x86-64.so.2");
  execFileSync("musl-gcc", ["-shared", "-fPIC", "-nostdlib", "-o", stubs, "-xc", "-"], { input: glibcStubs });
  // As in the Dockerfile, the Bun for musl compiles it to machine code.
  const [node = "", compile = ""] = commandFor("node", "scripts/build/compile.ts");
  const under = `env LD_LIBRARY_PATH=${join(root, "lib")}`;
  execFileSync(node, [compile, "--target", "linux-x64-musl", "--under", under, "--out", join(root, "bin/quolite")]);
  return root;
}

test("the musl executable runs as an ordinary user in a read-only root without /tmp", async ({ skip }) => {
  skip(process.arch !== "x64" || spawnSync("musl-gcc", ["--version"]).status !== 0, "needs musl-tools on x64");
  skip(spawnSync("unshare", ["--mount", "true"]).status !== 0, "a mount namespace needs root");
  const enter = `mount --bind "$0" "$0"; mount --bind "$0/data" "$0/data"; mount -o remount,bind,ro "$0"
    mount --rbind /dev "$0/dev"; mount -t proc proc "$0/proc"; exec chroot --userspec=1000:1000 "$0" "$@"`;
  const inRoot = ["--mount", "sh", "-ec", enter, makeRoot()];
  const start = async (): Promise<ServerProcess> => {
    const under = ["unshare", ...inRoot];
    const server = await ServerProcess.start({ runtime: "compiled", binary: "/bin/quolite", dir: "/data/node", under });
    onTestFinished(async () => void (await server.end("SIGKILL")));
    return server;
  };
  const first = await start();
  expect(readFileSync(`/proc/${first.pid}/environ`, "utf8")).toContain("BUN_JSC_gcMaxHeapSize=");
  await execute(first.url, ["CREATE TABLE foo(name TEXT)", "INSERT INTO foo VALUES('fiona')"]);
  await first.end("SIGKILL");
  const second = await start();
  const shell = [...inRoot, "/bin/rqlite", "-p", String(second.port)];
  expect(execFileSync("unshare", shell, { input: "SELECT * FROM foo;\n", encoding: "utf8" })).toContain("fiona");
  expect(await second.end("SIGTERM")).toBe(0);
});
