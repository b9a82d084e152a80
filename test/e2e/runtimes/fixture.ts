/** Runs the cases of one port and prints the verdicts: `node|bun|deno fixture.ts RUNTIME PORT [SERVICE-PORTS]`. */
import { mkdtempSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RuntimePorts } from "../../../src/core/ports/mod.ts";
import { createWorkers } from "../../../src/runtime/shared/mod.ts";
import { portsOf } from "../../support/packaged.ts";
import { type Cases, judge } from "./verdicts.ts";

const [runtime = "", port = "", service = ""] = process.argv.slice(2);
const load = (name: string) => import(`../../../src/runtime/${runtime}/${name}.ts`);
const { ports }: { ports: RuntimePorts } = await load("ports");
const dir = mkdtempSync(join(tmpdir(), "quolite-contract-"));

/** Loads only the cases of this port, since there is a process for each. */
async function casesOf(name: string): Promise<Cases> {
  switch (name) {
    case "clock":
      return (await import("./clock-cases.ts")).clockCases(ports);
    case "compression":
      return (await import("./compression-cases.ts")).compressionCases(ports);
    case "entropy":
      return (await import("./entropy-cases.ts")).entropyCases(ports.entropy);
    case "files":
      return (await import("./files-cases.ts")).filesCases(ports.files, dir);
    case "guest sockets":
      return (await import("./guest-socket-cases.ts")).guestSocketCases(ports);
    case "http client":
      return (await import("./http-client-cases.ts")).httpClientCases(
        ports.httpClient,
        runtime === "deno" ? (await load("sockets")).sockets : {},
        JSON.parse(service),
      );
    case "libc":
      return (await import("./libc-cases.ts")).libcCases;
    case "object stores": {
      const packaged = await portsOf(runtime);
      const cases = (await import("./object-store-cases.ts")).objectStoreCases(packaged, dir, JSON.parse(service));
      // The code is the same on all runtimes, and the ports have tests of their own.
      return runtime === "node"
        ? cases
        : Object.fromEntries(Object.entries(cases).filter(([name]) => /reads|cut connections|trusts/.test(name)));
    }
    case "peers":
      return (await import("./peers-cases.ts")).peersCases(ports.peers);
    case "peers with TLS":
      return (await import("./peers-tls-cases.ts")).peersTlsCases(ports.peers);
    case "process":
      return (await import("./process-cases.ts")).processCases(ports.process, runtime);
    case "workers":
      return (await import("./workers-cases.ts")).workersCases(
        createWorkers((await load("workers")).threadsOf(new URL(`./echo-on-${runtime}.ts`, import.meta.url))),
      );
    default:
      throw new Error(`no port ${name}`);
  }
}

const verdicts = await judge(await casesOf(port));
rmSync(dir, { recursive: true, force: true });
writeSync(1, `${JSON.stringify(verdicts)}\n`);
process.exit(0);
