import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";

/** The parts that Chrome and VS Code need. */
const cpuProfile = { nodes: expect.any(Array), samples: expect.any(Array), timeDeltas: expect.any(Array) };
const heapSnapshot = /^\{"snapshot":\{"meta":\{"node_fields":.*\}\s*$/s;

test.each(runtimesFor("node"))(
  "a node on %s produces CPU and heap profiles through /debug/pprof and through flags",
  async (runtime) => {
    const tempDir = workspace();
    const [cpuFile, heapFile] = [join(tempDir, "run.cpuprofile"), join(tempDir, "run.heapsnapshot")];
    const quick = await startNode(runtime, undefined, ["-http-pprof"]);
    const pprof = (rest: string): Promise<Response> => fetch(`${quick.url}/debug/pprof/${rest}`);
    expect(await (await pprof("profile?seconds=0.2")).json()).toMatchObject(cpuProfile);
    expect(heapSnapshot.test(await (await pprof("heap")).text())).toBe(true);
    expect(await (await pprof("cmdline")).text()).toContain("\0-http-addr\0");

    const usersFile = join(tempDir, "users.json");
    const users = [
      { username: "ada", password: "ada's secret", perms: ["all"] },
      { username: "*", perms: ["ready", "status"] },
    ];
    writeFileSync(usersFile, JSON.stringify(users));
    const flags = ["-cpu-profile", cpuFile, "-mem-profile", heapFile, "-auth", usersFile, "-http-pprof"];
    const whole = await startNode(runtime, undefined, flags);
    expect((await fetch(`${whole.url}/debug/pprof/profile?seconds=0.2`)).status).toBe(503);
    expect((await fetch(`${whole.url}/debug/pprof/heap`)).status).toBe(401);
    expect(await whole.end("SIGTERM")).toBe(0);
    expect(JSON.parse(readFileSync(cpuFile, "utf8"))).toMatchObject(cpuProfile);
    const heap = readFileSync(heapFile, "utf8");
    expect([heapSnapshot.test(heap), heap.includes("ada's secret")]).toEqual([true, false]);
  },
);

test("a node refuses to start if it can't create the -cpu-profile file", async () => {
  const dir = join(workspace(), "data");
  const flags = ["-cpu-profile", "/nowhere/run.cpuprofile"];
  const server = await ServerProcess.launch({ runtime: "node", dir, flags });
  expect(await server.ended).toBe(1);
  expect(server.output).toContain("failed to create CPU profile file at /nowhere/run.cpuprofile: ");
});
