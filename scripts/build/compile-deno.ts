/**
 * Builds one executable with Deno. `deno compile` needs Deno's base binary `denort`, which it downloads or takes from
 * `DENORT_BIN`. Without it, this script checks everything else and reports what it checked.
 * `node scripts/build/compile-deno.ts [--required]` With `--required` it fails instead.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { freePort } from "../../test/support/free-port.ts";
import { commandFor, isWindows, ServerProcess } from "../../test/support/server-process.ts";
import { bundleConsole } from "./console-bundle.ts";

const root = join(import.meta.dirname, "../..");
const { values } = parseArgs({ options: { required: { type: "boolean", default: false } } });
const name = `dist/quolite-deno${isWindows ? ".exe" : ""}`;
const out = join(root, name);
const entry = "src/runtime/deno/main.ts";
const workers = ["worker", "serving"].map((name) => `src/runtime/deno/${name}.ts`);
const wasm = "node_modules/@sqlite.org/sqlite-wasm/dist/sqlite3.wasm";
const [deno = "deno"] = commandFor("deno", entry);
/** Exactly the permissions that the server needs. */
const permissions = ["--allow-net", "--allow-read", "--allow-write", "--allow-env", "--allow-sys"];

function runDeno(args: readonly string[]): { readonly ok: boolean; readonly out: string; readonly error: string } {
  const ran = spawnSync(deno, args, { cwd: root, encoding: "utf8", timeout: 600_000, maxBuffer: 64 * 1024 * 1024 });
  return { ok: ran.status === 0, out: ran.stdout, error: ran.stderr };
}

/** Checks that all modules of a program can be found, and returns their number. */
function checkGraph(program: string): number {
  const info = runDeno(["info", "--json", program]);
  if (!info.ok) throw new Error(`deno info ${program}: ${info.error}`);
  const graph: { modules: { specifier: string; error?: string }[] } = JSON.parse(info.out);
  const broken = graph.modules.filter(({ error }) => error !== undefined);
  if (broken.length > 0) throw new Error(`${program}: ${JSON.stringify(broken, null, 2)}`);
  return graph.modules.length;
}

/** Starts a program in an empty directory, waits until it serves, and stops it. Returns its start time in ms. */
async function tryOut(command: (dir: string) => readonly string[]): Promise<number> {
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-deno-"));
  try {
    const raft = await freePort();
    const server = await ServerProcess.start({
      runtime: "deno",
      dir: "",
      workingDir: tempDir,
      command: (port) => [
        ...command(tempDir),
        "-http-addr",
        `localhost:${port}`,
        "-raft-addr",
        `localhost:${raft}`,
        "data",
      ],
    });
    const code = await server.end("SIGTERM");
    // Windows has no SIGTERM, so the process was killed there.
    if (code !== 0 && !isWindows) throw new Error(`ended with ${code}:\n${server.output}`);
    if (!existsSync(join(tempDir, "data/db.sqlite"))) throw new Error("it left no database behind");
    return Math.round(server.readyMs);
  } finally {
    rmSync(tempDir, { recursive: true, force: true });
  }
}

await bundleConsole();
console.log(`${entry}: ${checkGraph(entry)} modules, all there`);
for (const worker of workers) console.log(`${worker}: ${checkGraph(worker)} modules, all there`);
const tookMs = await tryOut(() => [deno, "run", "--no-prompt", ...permissions, join(root, entry)]);
console.log(`${permissions.join(" ")} suffice: served ${tookMs} ms after its start, stopped cleanly`);

rmSync(out, { force: true });
const included = [...workers, wasm].flatMap((file) => ["--include", file]);
/** Deno embeds all of `node_modules`, in which these tools take over 500 MB. */
const tools = ".bin .cache @biomejs @deno @esbuild @oven @rolldown @typescript bun deno node playwright-core".split(
  " ",
);
const excluded = tools.flatMap((tool) => ["--exclude", `node_modules/${tool}`]);
// `scripts/check/types.ts` checks the same files with Deno's types in a fraction of the time.
const compiled = runDeno(["compile", "--no-check", ...permissions, ...included, ...excluded, "--output", out, entry]);
if (compiled.ok) {
  const readyMs = await tryOut(() => [out]);
  console.log(`${name}: ${(statSync(out).size / 1e6).toFixed(1)} MB, ready ${readyMs} ms after its start`);
} else if (!values.required && /denort|dns error|error sending request|client error/i.test(compiled.error)) {
  console.log("not checked: the executable itself. Deno's base binary denort is not here and could not be downloaded;");
  console.log("set DENORT_BIN to its path, or run this where the network has it");
} else {
  throw new Error(`deno compile: ${compiled.error}`);
}
