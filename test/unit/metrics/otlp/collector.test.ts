import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { Collector } from "../../../../src/core/metrics/otlp/mod.ts";

test("the exporter uses a proxy without a scheme, and leaves the variable as it was", async () => {
  const targets = new Set<string | undefined>();
  const proxy = createServer().on("connect", ({ url }, socket) => {
    targets.add(url);
    socket.on("error", () => undefined).end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  for (const name of ["grpc_proxy", "no_grpc_proxy", "no_proxy"]) vi.stubEnv(name, undefined);
  vi.stubEnv("https_proxy", address);
  const collector = new Collector({ endpoint: "far.test:4317", tls: null, version: "1", nodeId: "n1" });
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    proxy.close();
    await collector.close();
  });
  await collector.send([]);
  expect([...targets]).toEqual(["far.test:4317"]);
  expect(process.env.https_proxy).toBe(address);
});
