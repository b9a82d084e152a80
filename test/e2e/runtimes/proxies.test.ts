import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { startNode } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { startCollector } from "../monitoring/otlp-collector.ts";
import { Child, runtimes } from "./child.ts";

/** Starts a proxy that refuses everything, and returns its URL and the hosts that it is asked for. */
async function startProxy(): Promise<{ readonly url: string; readonly hosts: ReadonlySet<string> }> {
  const hosts = new Set<string>();
  const proxy = createServer((_, response) => response.writeHead(403).end());
  proxy.on("connect", (_, socket) => socket.on("error", () => undefined).end("HTTP/1.1 403 Forbidden\r\n\r\n"));
  for (const event of ["request", "connect"])
    proxy.on(event, ({ headers }) => hosts.add(headers.host.replace(/:\d+$/, "")));
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  return { url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, hosts };
}

test.each(runtimes)(
  "on %s, the exporter, the shell and both clients reach loopback directly behind a proxy",
  async (runtime) => {
    const proxy = await startProxy();
    const collector = await startCollector();
    for (const name of ["HTTP_PROXY", "http_proxy"]) vi.stubEnv(name, proxy.url);
    for (const name of ["NO_PROXY", "no_proxy"]) vi.stubEnv(name, undefined);
    vi.stubEnv("NODE_USE_ENV_PROXY", "1");
    onTestFinished(() => void vi.unstubAllEnvs());
    const exporting = ["-otlp-endpoint", collector.endpoint, "-otlp-insecure", "-otlp-interval", "100ms"];
    const { url } = await startNode(runtime, undefined, exporting);
    await eventually(() => expect(collector.exports.length).toBeGreaterThan(0));

    const [program = "", ...args] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
    const shell = spawn(program, [...args, "sql", "-p", new URL(url).port, "SELECT 1"], { stdio: "ignore" });
    expect(await once(shell, "exit")).toEqual([0, null]);

    const application = new Child(runtime, "proxied-program.ts", [runtime, url]);
    expect([await application.ended, application.out], application.error).toEqual([0, "true\n"]);
    expect([...proxy.hosts]).toEqual(["far.test"]);
  },
);

test.each(runtimes)("on %s, the exporter takes a proxy without a scheme for an HTTP proxy", async (runtime) => {
  const proxy = await startProxy();
  for (const name of ["http_proxy", "https_proxy"]) vi.stubEnv(name, new URL(proxy.url).host);
  vi.stubEnv("DENO_NO_UPDATE_CHECK", "1");
  for (const name of ["NO_PROXY", "no_proxy"]) vi.stubEnv(name, undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
  await startNode(runtime, undefined, ["-otlp-endpoint", "far.test:4317", "-otlp-insecure", "-otlp-interval", "100ms"]);
  await eventually(() => expect(proxy.hosts).toContain("far.test"));
});
