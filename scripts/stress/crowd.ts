/**
 * Measures a node's memory for many connections. Most have sent one request and stay open; some send requests all the
 * time.
 * `npm run stress -- crowd [--runtime node|bun|deno|compiled] [--idle 10000] [--busy 2000] [--seconds 10] [--max-mb 300]
 * [--memory MB]`: the node gets only so much. Needs Linux with cgroups, and root.
 * Exits with 1 if a request failed, a connection was lost, or the node took more memory.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Crowd, type CrowdCount } from "../../test/support/crowd-clients.ts";
import { execute } from "../../test/support/http-calls.ts";
import { MemoryGroup } from "../../test/support/memory-group.ts";
import { type RuntimeName, runtimeNamed, ServerProcess } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: {
    runtime: { type: "string", multiple: true, default: ["node", "bun", "deno"] },
    idle: { type: "string", default: "10000" },
    busy: { type: "string", default: "2000" },
    seconds: { type: "string", default: "10" },
    "max-mb": { type: "string", default: "300" },
    memory: { type: "string" },
  },
});
const idle = Number(values.idle);
const busy = Number(values.busy);
const busyMs = Number(values.seconds) * 1000;
const limitMb = Number(values["max-mb"]);

const post = (path: string, body: string): string =>
  `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const read = post("/db/query", '["SELECT count(*) FROM crowd"]');
const write = (visitor: number): string =>
  post("/db/execute", `[["INSERT INTO crowd(name) VALUES(?)", "v${visitor}"]]`);

const group = values.memory === undefined ? null : MemoryGroup.create(Number(values.memory) * 1024 * 1024);
if (values.memory !== undefined && group === null) throw new Error("this machine can't limit a group's memory");

async function measure(runtime: RuntimeName): Promise<boolean> {
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-crowd-"));
  const server = await ServerProcess.start({ runtime, dir: join(tempDir, "data"), under: group?.under ?? [] });
  let mostMb = 0;
  const weigh = (): number => {
    const megabytes = server.usage().residentBytes / 1e6;
    mostMb = Math.max(mostMb, megabytes);
    return megabytes;
  };
  const watch = setInterval(weigh, 50);
  const tell = (what: string, count?: CrowdCount): void => {
    const answers =
      count === undefined ? "" : `  ${JSON.stringify(count.statuses)}, slowest ${count.slowestMs.toFixed(0)} ms`;
    console.log(`${runtime.padEnd(9)}${what.padEnd(26)}${weigh().toFixed(0).padStart(4)} MB${answers}`);
  };
  const crowds: Crowd[] = [];
  try {
    await execute(server.url, ["CREATE TABLE crowd(id INTEGER PRIMARY KEY, name TEXT)"]);
    tell("alone");
    const sitting = await Crowd.gather(server.port, idle);
    crowds.push(sitting);
    const asked = await sitting.ask(() => read, 1, 60_000, 200);
    tell(`${sitting.size} idle`, asked);
    const working = await Crowd.gather(server.port, busy);
    crowds.push(working);
    const done = await working.ask((visitor, round) => (round % 2 === 0 ? write(visitor) : read), 1e9, busyMs);
    tell(`${sitting.size} idle, ${working.size} busy`, done);
    const failed = [asked, done].some(({ statuses }) => Object.keys(statuses).some((status) => status !== "200"));
    console.log(`${runtime.padEnd(9)}${"at most".padEnd(26)}${mostMb.toFixed(0).padStart(4)} MB`);
    return !failed && sitting.size === idle && working.size === busy && mostMb <= limitMb;
  } finally {
    clearInterval(watch);
    for (const crowd of crowds) crowd.leave();
    await server.end("SIGKILL");
    rmSync(tempDir, { recursive: true, force: true });
  }
}

for (const runtime of values.runtime) if (!(await measure(runtimeNamed(runtime)))) process.exitCode = 1;
group?.remove();
