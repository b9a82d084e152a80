import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, delimiter, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { z } from "zod";
import { freePort } from "../../support/free-port.ts";
import { installed, packageDir } from "../../support/installed-package.ts";
import { postOf } from "../../support/node-fixture.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";

const root = join(import.meta.dirname, "../../..");
const examples = join(root, "examples");
const { scripts } = z
  .object({ scripts: z.record(z.string(), z.string()) })
  .parse(JSON.parse(readFileSync(join(examples, "package.json"), "utf8")));
const [deno = ""] = commandFor("deno", "");

let tempDir = "";
let env: NodeJS.ProcessEnv = {};

beforeAll(() => {
  tempDir = installed(packageDir);
  cpSync(examples, tempDir, { recursive: true });
  for (const name of ["hono", "@hono", "@types", "bun-types", "undici-types"])
    symlinkSync(join(root, "node_modules", name), join(tempDir, "node_modules", name));
  mkdirSync(join(tempDir, "bin"));
  symlinkSync(deno, join(tempDir, "bin/deno"));
  env = {
    ...process.env,
    PATH: [join(tempDir, "bin"), join(root, "node_modules/.bin"), process.env.PATH].join(delimiter),
  };
});

afterAll(() => rmSync(tempDir, { recursive: true, force: true }));

/** Runs a command to its end. Returns its output. */
async function run(command: string, cwd = tempDir): Promise<string> {
  return (await promisify(execFile)("sh", ["-c", command], { cwd, env })).stdout;
}

/** Runs an example that is a server, and stops it after `use`. */
async function serve(name: string, path: string, use: (url: string) => Promise<void>): Promise<void> {
  const server = await ServerProcess.launch({
    runtime: "node",
    dir: "",
    workingDir: tempDir,
    command: (port) => ["env", `PATH=${env.PATH}`, `PORT=${port}`, "sh", "-c", `exec ${scripts[name]}`],
  });
  try {
    await server.ready(path);
    await use(server.url);
  } finally {
    expect(await server.end("SIGTERM"), server.output).toBe(0);
  }
}

describe.concurrent("the examples", () => {
  test("the shopping list example runs on Node, as an esbuild bundle and as a Bun executable", async () => {
    expect(await run(`${scripts.node} milk eggs`)).toBe("1. milk\n2. eggs\n");
    // Neither the package nor other files are near the programs.
    const alone = async (command: string, made: string, start: string): Promise<string> => {
      await run(command);
      const dir = mkdtempSync(join(tmpdir(), "quolite-alone-"));
      try {
        renameSync(join(tempDir, made), join(dir, basename(made)));
        return await run(`${start}${basename(made)} milk`, dir);
      } finally {
        rmSync(dir, { recursive: true, force: true });
      }
    };
    const output = [
      alone(`${scripts.esbuild}`, "out/list.mjs", "node "),
      alone(`${scripts.compile}`, "out/list", "./"),
    ];
    expect(await Promise.all(output)).toEqual(["1. milk\n", "1. milk\n"]);
  });

  test("the visitor counter example counts requests on Bun", () =>
    serve("bun", "/", async (url) => {
      const visit = async (): Promise<string> => (await fetch(`${url}/page`)).text();
      expect([await visit(), await visit()]).toEqual(["You are visitor 1.\n", "You are visitor 2.\n"]);
    }));

  test("the Deno server example streams new rows to its client", () =>
    serve("deno", "/", async (url) => {
      const { body } = await fetch(url);
      const read = body?.pipeThrough(new TextDecoderStream()).getReader();
      expect(await read?.read()).toMatchObject({ value: "Welcome!\n" });
      await fetch(url, { method: "POST", body: "hello" });
      expect(await read?.read()).toMatchObject({ value: "hello\n" });
      await read?.cancel();
    }));

  test("the Hono example mounts the HTTP API, and requires its user's password", () =>
    serve("hono", "/notes", async (url) => {
      const write = postOf(["INSERT INTO note(text) VALUES('buy milk')"]);
      expect((await fetch(`${url}/sql/db/execute`, write)).status).toBe(401);
      const headers = { ...write.headers, authorization: `Basic ${btoa("fiona:secret")}` };
      expect((await fetch(`${url}/sql/db/execute`, { ...write, headers })).status).toBe(200);
      expect(await (await fetch(`${url}/notes`)).json()).toEqual([{ id: 1, text: "buy milk" }]);
    }));

  test("the cluster example replicates among three embedded nodes, and survives the loss of one", async () => {
    const members = [await freePort(), await freePort(), await freePort()].map((port) => `localhost:${port}`);
    const output = await run(`MEMBERS="${members.join(" ")}" ${scripts.cluster}`);
    expect(output).toContain("the third has [ { id: 1, text: 'written on the second member' } ]");
    expect(output).toContain("written without the first member");
  });

  test("the examples and the package's type declarations pass a strict type check", async () => {
    const strict =
      "--ignoreConfig --noEmit --strict --exactOptionalPropertyTypes --noUncheckedIndexedAccess --target es2024";
    const nodenext = "--module nodenext";
    const bundler = "--module preserve --moduleResolution bundler";
    await Promise.all([
      run(`tsc ${strict} ${nodenext} --types "" node_modules/quolite/library.d.ts`),
      run(`tsc ${strict} ${nodenext} --types node --skipLibCheck list.ts api.ts cluster.ts till/till.ts`),
      run(`tsc ${strict} ${bundler} --types bun --skipLibCheck list.ts counter.ts`),
    ]);
  });
});
