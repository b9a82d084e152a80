import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";

const under = ["python3", join(import.meta.dirname, "../../fixtures/without-ipv6.py")];
const canFilter = process.arch === "x64" && spawnSync("python3", [...under.slice(1), "/bin/true"]).status === 0;

test.skipIf(!canFilter).each(["node", "bun", "deno"] as const)(
  "a node on %s can listen on 0.0.0.0 on a system without IPv6",
  async (runtime) => {
    const ports = { http: await freePort(), raft: await freePort() };
    const flags = [
      ...["-http-addr", `0.0.0.0:${ports.http}`, "-http-adv-addr", `127.0.0.1:${ports.http}`],
      ...["-raft-addr", `0.0.0.0:${ports.raft}`, "-raft-adv-addr", `127.0.0.1:${ports.raft}`],
      "-without-cluster-key",
    ];
    const server = await ServerProcess.start({ runtime, dir: join(workspace(), "data"), flags, ports, under });
    onTestFinished(async () => {
      await server.end("SIGKILL");
    });
    expect(await server.end("SIGTERM")).toBe(0);
  },
);
