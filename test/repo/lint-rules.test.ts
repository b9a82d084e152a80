import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");

type Case = readonly [path: string, text: string, rule: string | null];

const timers = ["Timeout", "Interval", "Immediate"].flatMap((kind) => [`set${kind}`, `clear${kind}`]);
const globals = [...timers, "console", "performance", "fetch", "process", "Bun", "Deno", "Buffer"];
const properties = ["Date.now", "Math.random", "crypto.getRandomValues", "globalThis.setTimeout"];

const cases: readonly Case[] = [
  ...globals.map((name, at): Case => [`src/core/global-${at}.ts`, `use(${name});`, "noRestrictedGlobals"]),
  ...properties.map((name, at): Case => [`src/core/property-${at}.ts`, `${name}();`, "noJsRestrictedProperties"]),
  ["src/core/logWriter.ts", "", "useFilenamingConvention"],
  ["test/log.slow.test.ts", "", "useFilenamingConvention"],
  ["scripts/too-long.ts", "use();\n".repeat(1000), "noExcessiveLinesPerFile"],
  ["scripts/long.ts", "use();\n".repeat(999), null],
  ["test/log-writer.ci.test.ts", "", null],
  ["src/core/allowed.ts", "use(app.fetch, crypto.subtle, (process: Port) => process.exit());", null],
  ["src/runtime/clock.ts", "setTimeout(Date.now);", null],
];

test("Biome bans a runtime's globals in the core, odd file names and long files", () => {
  using stack = new DisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "quolite-lint-"));
  stack.defer(() => rmSync(dir, { recursive: true }));
  copyFileSync(join(root, "biome.json"), join(dir, "biome.json"));
  for (const [path, text] of cases) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text);
  }
  const biome = join(root, "node_modules/@biomejs/biome/bin/biome");
  const flags = ["--vcs-enabled=false", "--reporter=github", "--max-diagnostics=none"];
  const { stdout } = spawnSync(process.execPath, [biome, "lint", ...flags], { cwd: dir, encoding: "utf8" });
  const found = stdout
    .replaceAll("\\", "/")
    .matchAll(/^::error title=lint\/\w+\/(\w+),file=[^,]*?\b((?:src|scripts|test)\/[^,]+),/gm)
    .map(([, rule, path]) => `${path} ${rule}`);
  const expected = cases.filter(([, , rule]) => rule !== null).map(([path, , rule]) => `${path} ${rule}`);
  expect([...found].sort()).toEqual(expected.sort());
});
