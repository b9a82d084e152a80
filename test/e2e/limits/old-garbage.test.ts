import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { compiledProgram } from "../../support/compiled-program.ts";
import { workspace } from "../../support/node-fixture.ts";

/** Like a busy thread, it holds a large buffer, as SQLite does, and requests that outlive a young collection. Prints its heap's peak growth in MB. */
const busyThread = `
  import { heapSize } from "bun:jsc";
  // The executable sets this variable when it restarts itself.
  if (process.env.BUN_JSC_gcMaxHeapSize !== undefined) {
    globalThis.sqlite = new Uint8Array(100e6);
    Bun.gc(true);
    const [start, requests] = [heapSize(), []];
    let peak = start;
    for (let at = 0; at < 40_000; at++) {
      requests[at % 200] = new Uint8Array(20_000);
      if (at % 100 === 0) peak = Math.max(peak, heapSize());
    }
    console.log((peak - start) / 1e6);
    process.exit(0);
  }`;

test.runIf(process.platform === "linux")(
  "the executable collects old garbage long before it equals SQLite's memory",
  () => {
    const preload = join(workspace(), "busy-thread.js");
    writeFileSync(preload, busyThread);
    const env = { ...process.env, BUN_OPTIONS: `--preload=${preload}` };
    const growth = Number.parseFloat(execFileSync(compiledProgram, ["-version"], { env, encoding: "utf8" }));
    expect(growth).toBeLessThan(70);
  },
);
