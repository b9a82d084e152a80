import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { importMsMax, ModuleThread } from "../../../../src/core/sql/extensions/module-thread.ts";
import { ports } from "../../../../src/runtime/node/ports.ts";

const tempDir = mkdtempSync(join(tmpdir(), "quolite-modules-"));
afterAll(() => rmSync(tempDir, { recursive: true }));

/** Returns the URL of a module with this code. */
function moduleOf(code: string): string {
  const path = join(tempDir, `module${modules++}.mjs`);
  writeFileSync(path, code);
  return pathToFileURL(path).href;
}
let modules = 0;

/** Returns a thread for modules whose import timeout expires when `endTime` is called. */
function start() {
  const stopping = new AbortController();
  const limits = new Map<number, () => void>();
  const after = (delayMs: number, run: () => void) => {
    limits.set(delayMs, run);
    return () => void limits.delete(delayMs);
  };
  const thread = new ModuleThread({ workers: ports.workers, timers: { ...ports.timers, after } }, stopping.signal);
  onTestFinished(() => thread.end());
  return { thread, stopping, endTime: () => limits.get(importMsMax)?.() };
}

test.each(["the import timeout", "a node shutdown"])(
  "an endless loop while loading a JavaScript extension is terminated by %s",
  async (end) => {
    const { thread, stopping, endTime } = start();
    const good = "export const register = (db) => db.function('two', { deterministic: true }, (a, b) => 2);";
    const signature = { name: "two", parameters: 2, isDeterministic: true, kind: "function" };
    expect(await thread.functionsOf(moduleOf(good))).toEqual([signature]);
    expect(await thread.functionsOf(moduleOf("export const other = 1;"))).toBeNull();

    const name = `quolite-loop-${end}`;
    const channel = new BroadcastChannel(name);
    const hasBegun = new Promise((resolve) => channel.addEventListener("message", resolve, { once: true }));
    const loop = `export function register() { new BroadcastChannel("${name}").postMessage(1); for (;;); }`;
    const found = thread.functionsOf(moduleOf(loop));
    const ended = expect(found).rejects.toThrow(
      end === "a node shutdown" ? "the node stops" : "the module has not been loaded after 30 seconds",
    );
    await hasBegun;
    channel.close();
    if (end === "a node shutdown") stopping.abort(new Error("the node stops"));
    else endTime();
    await ended;
  },
);

test("a JavaScript extension that calls process.exit while loading is rejected", async () => {
  const { thread } = start();
  await expect(thread.functionsOf(moduleOf("process.exit(0);"))).rejects.toThrow("the module's thread has ended");
});
