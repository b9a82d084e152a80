import { describe, expect, test } from "vitest";
import { checkModules, drawModules, tableCycles } from "../../scripts/check/modules.ts";

const entry = (module: string): { path: string; text: string } => ({
  path: `src/core/${module}/mod.ts`,
  text: `/** ${module}: what it is for. */\n`,
});

function messages(path: string, text: string): readonly string[] {
  const entries = ["base", "ports", "consensus/raft", "storage/writer", "service", "sql/results", "api/routes"].filter(
    (module) => path !== `src/core/${module}/mod.ts`,
  );
  return checkModules([...entries.map(entry), { path, text }]).map((finding) => finding.message);
}

describe("allowed imports", () => {
  test.each([
    ["src/core/consensus/raft/leader.ts", `import { term } from "../../base/mod.ts";`],
    ["src/core/consensus/raft/leader.ts", `import { quorum } from "./quorum.ts";`],
    ["src/core/storage/writer/a.ts", `import { x } from "../files/mod.ts";`],
    ["src/core/base/checksum.ts", `import xxhash from "xxhash-wasm";`],
    ["src/core/api/routes/app.ts", `import { Hono } from "hono/tiny";`],
    ["src/core/service/service.ts", `import type { StatementOptions } from "../sql/results/mod.ts";`],
    [
      "src/runtime/node/files.ts",
      `import { openSync } from "node:fs";\nimport { FileError } from "../../core/ports/mod.ts";`,
    ],
    ["src/runtime/node/files.ts", `import { PosixFiles } from "../shared/mod.ts";`],
  ])("the module check accepts in %s: %s", (path, text) => expect(messages(path, text)).toEqual([]));
});

describe("forbidden imports", () => {
  test.each([
    [
      "src/core/consensus/raft/a.ts",
      `import { x } from "../../storage/writer/mod.ts";`,
      "may not import module storage/writer",
    ],
    ["src/core/storage/writer/a.ts", `import { x } from "../../base/brand.ts";`, "through its mod.ts"],
    ["src/core/storage/writer/a.ts", `import { x } from "../log/entry.ts";`, "through its mod.ts"],
    ["src/core/storage/writer/a.ts", `import { x } from "./mod.ts";`, "inside a module import the file itself"],
    ["src/core/storage/writer/a.ts", `import { x } from "./b";`, "file extension"],
    ["src/core/storage/writer/a.ts", `import { readFileSync } from "node:fs";`, "port"],
    ["src/core/storage/writer/a.ts", `import { serve } from "bun";`, "port"],
    ["src/core/storage/writer/a.ts", `import { z } from "zod";`, `may not import the package "zod"`],
    ["src/core/storage/writer/a.ts", `import { x } from "../../../runtime/node/files.ts";`, "core imports core only"],
    ["src/core/storage/writer/a.ts", `import { x } from "../../../runtime/shared/mod.ts";`, "core imports core only"],
    ["src/core/service/a.ts", `import { delay } from "../ports/mod.ts";`, `write "import type"`],
    ["src/core/fog/mod.ts", `/** fog: nobody knows. */`, "module fog is not listed yet"],
    ["src/core/storage/writer/mod.ts", `export {};`, "begin with the module's purpose"],
    ["src/core/peers/wire/frames.ts", `export {};`, "module peers/wire has no entry"],
    ["src/core/storage/a.ts", `export {};`, "module storage has no entry"],
    ["src/core/api/http/routes/a.ts", `export {};`, "two levels at most"],
    ["src/runtime/bun/main.ts", `import { files } from "../node/files.ts";`, "a runtime never imports another"],
    ["src/runtime/bun/main.ts", `import { x } from "../../core/base/brand.ts";`, "through its mod.ts"],
    ["src/runtime/bun/main.ts", `import { x } from "../shared/threads.ts";`, "through its mod.ts"],
    ["src/runtime/qjs/main.ts", `export {};`, "the runtimes are node, bun, deno"],
    ["src/main.ts", `import "./core/base/mod.ts";`, "outside the modules"],
  ])("the module check rejects in %s, with a hint: %s", (path, text, message) =>
    expect(messages(path, text).join("\n")).toContain(message),
  );

  test.each([`import { a } from "./a.ts";`, `import type { A } from "./a.ts";`, `await import("./a.ts");`])(
    "the module check reports an import cycle between files: %s",
    (text) => {
      const findings = checkModules([
        entry("ports"),
        { path: "src/core/ports/a.ts", text: `import { b } from "./b.ts";` },
        { path: "src/core/ports/b.ts", text },
      ]);
      expect(findings.map(({ message }) => message)).toEqual([
        "import cycle: src/core/ports/a.ts -> src/core/ports/b.ts -> src/core/ports/a.ts",
      ]);
    },
  );
});

test("the module check reports cycles among modules and top-level directories, even through types", () => {
  const found = (imports: Readonly<Record<string, readonly string[]>>): readonly string[] =>
    tableCycles(
      Object.fromEntries(Object.entries(imports).map(([module, types]) => [module, { modules: [], types }])),
    ).map((cycle) => cycle.join(" "));
  expect(found({ "a/x": ["a/y"], "a/y": ["a/x"] })).toEqual(["a/x a/y a/x"]);
  expect(found({ "a/x": ["b/x"], "a/y": [], "b/x": ["a/y"] })).toEqual(["a b a"]);
  expect(found({ a: [], "a/x": ["a"], "a/y": ["a/x"], b: ["a/y", "a"] })).toEqual([]);
});

test("the module graph lists each module with the modules that it really imports", () => {
  const sources = [
    entry("base"),
    entry("consensus/raft"),
    { path: "src/core/consensus/raft/a.ts", text: `import { term } from "../../base/mod.ts";\n` },
  ];
  expect(drawModules(sources)).toBe(
    "base                  1 files      1 lines  -> nothing\nconsensus/raft        2 files      2 lines  -> base",
  );
});

test("the module check reports a module with more than 40 files", () => {
  const module = (count: number) => [
    entry("base"),
    ...Array.from({ length: count - 1 }, (_, nth) => ({ path: `src/core/base/f${nth}.ts`, text: "" })),
  ];
  expect(checkModules(module(40))).toEqual([]);
  expect(checkModules(module(41)).map(({ message }) => message)).toEqual([
    "module base has 41 files: split it by purpose",
  ]);
});
