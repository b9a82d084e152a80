/** Users' extensions in the two kinds of Linux executable. */
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { compiledProgram } from "../../support/compiled-program.ts";
import { post, workspace } from "../../support/node-fixture.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";

const files = {
  "node_modules/half/package.json": '{"exports":"./lib.cjs"}',
  "node_modules/half/lib.cjs": "module.exports = (number) => number / 2;",
  "functions.ts": `import half from "half";
    class Row { field?: number }
    export const register = (db: any) => db.function("f", () => half(Object.keys(new Row()).length));`,
  "polyfill.mjs": `String.prototype.replaceAll = () => "patched";
    export const register = (db) => db.function("g", () => "a".replaceAll("a", "b"));`,
};

test.runIf(process.platform === "linux")(
  "with -extensions-path, the executable continues as the JIT kind beside it, or else warns and interprets",
  async () => {
    const dir = workspace();
    mkdirSync(join(dir, "node_modules/half"), { recursive: true });
    for (const [path, text] of Object.entries(files)) writeFileSync(join(dir, path), text);
    const binary = join(dir, "quolite");
    copyFileSync(compiledProgram, binary);
    const start = async (...flags: string[]) => {
      const data = join(workspace(), "data");
      const server = await ServerProcess.start({ runtime: "compiled", binary, dir: data, workingDir: dir, flags });
      onTestFinished(async () => void (await server.end("SIGKILL")));
      return { server, program: readlinkSync(`/proc/${server.pid}/exe`) };
    };
    const warning = /warning: this executable interprets the code in -extensions-path.*"-jit"/;

    const alone = await start("-extensions-path", "functions.ts");
    expect(await post(alone.server.url, "/db/query", ["SELECT f()"])).toContain("[[0.5]]");
    expect(alone.server.output).toMatch(warning);

    const [node = "", compile = ""] = commandFor("node", "scripts/build/compile.ts");
    execFileSync(node, [compile, "--jit", "--out", `${binary}-jit`]);
    // Unlike the default kind, the JIT kind ignores this file in its working directory.
    writeFileSync(join(dir, "tsconfig.json"), '{"compilerOptions":{"useDefineForClassFields":false}}');
    const beside = await start("-extensions-path=functions.ts,polyfill.mjs");
    expect(await post(beside.server.url, "/db/query", ["SELECT f(), g()"])).toContain('[[0.5,"patched"]]');
    expect(beside.program).toBe(`${binary}-jit`);
    const withPacks = await start("-extensions", "builtin");
    expect(withPacks.program).toBe(binary);
    for (const { server } of [beside, withPacks]) expect(server.output).not.toMatch(warning);
  },
);
