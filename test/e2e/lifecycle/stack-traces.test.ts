import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";

/** Runs the executable after a script that makes a function of the runtime throw, and returns what the node prints before it ends. */
async function outputWithFault(script: string) {
  const tempDir = workspace();
  const preload = join(tempDir, "fault.js");
  writeFileSync(preload, script);
  const under = ["env", `BUN_OPTIONS=--preload=${preload}`];
  const server = await ServerProcess.launch({ runtime: "compiled", dir: join(tempDir, "data"), under });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  expect(await server.ended).toBe(1);
  return server.output;
}

/** In a bundle without line breaks, a frame has a line number of one digit and a column in the thousands. */
const frameOf = (name: string) => new RegExp(`at ${name} \\(\\S+:\\d{2,}:\\d{1,3}\\)`);

test("the executable reports an uncaught error on the main thread with names and lines", async () => {
  const output = await outputWithFault(`Worker.prototype.postMessage = () => { throw new Error("injected"); };`);
  expect(output).toContain("injected");
  expect(output).toMatch(frameOf("prepare"));
  expect(output.length).toBeLessThan(4000);
});

test("the executable reports an uncaught error in a worker thread with names and lines", async () => {
  const output = await outputWithFault(`
    if (Bun.isMainThread)
      globalThis.Worker = class extends Worker {
        constructor(url) { super(url, { preload: [import.meta.path] }); }
      };
    else self.postMessage = () => { throw new Error("injected"); };`);
  expect(output).toContain("thread ended: Error: injected");
  expect(output).toMatch(frameOf("[a-z]\\w{3,}"));
  expect(output.length).toBeLessThan(4000);
});
