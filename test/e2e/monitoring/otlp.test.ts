import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ServerCredentials } from "@grpc/grpc-js";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";
import { attributesOf, type Export, startCollector } from "./otlp-collector.ts";

const timeoutMs = (time: number): unknown => vi.stubEnv("OTEL_EXPORTER_OTLP_TIMEOUT", `${time}`);

/** Environment variables that the packages read. */
beforeAll(() => {
  timeoutMs(30_000);
  vi.stubEnv("OTEL_EXPORTER_OTLP_HEADERS", "tenant=blue");
  vi.stubEnv("OTEL_RESOURCE_ATTRIBUTES", "zone=west");
});

const pem = (name: string): string => join(import.meta.dirname, `../../fixtures/tls/${name}.pem`);
const sendsTo = (endpoint: string, ...flags: readonly string[]): readonly string[] => [
  "-otlp-endpoint",
  endpoint,
  "-otlp-metrics-interval",
  "100ms",
  ...flags,
];

const metricsIn = ({ scopeMetrics }: Export) =>
  new Map(scopeMetrics.flatMap(({ metrics }) => metrics.map((metric) => [metric.name, metric])));

test("the executable exports metrics where no node_modules can supply gRPC", async () => {
  const collector = await startCollector();
  const workingDir = workspace();
  const flags = sendsTo(collector.endpoint, "-otlp-insecure");
  const server = await ServerProcess.start({ runtime: "compiled", dir: join(workingDir, "data"), workingDir, flags });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  await eventually(() => expect(collector.exports.length).toBeGreaterThan(0));
});

describe.each(runtimesFor("deno"))("OTLP metrics export on %s", (runtime) => {
  test("the OTLP exporter pushes rqlite's counters and quolite's histograms, and flushes them on shutdown", async () => {
    const collector = await startCollector();
    const server = await startNode(runtime, undefined, [
      ...sendsTo(collector.endpoint, "-otlp-insecure"),
      "-node-id",
      "n1",
    ]);
    await eventually(() => expect(collector.exports.length).toBeGreaterThan(0));
    await post(server.url, "/db/execute", ["CREATE TABLE t (a)"]);
    const status = await (await fetch(`${server.url}/status?key=otlp_metrics`)).json();
    expect(status).toEqual({
      endpoint: collector.endpoint,
      insecure: true,
      interval: "100ms",
      no_verify: false,
      running: true,
    });
    expect(await server.end("SIGTERM")).toBe(0);
    const last = collector.exports.at(-1);
    if (last === undefined) throw new Error("nothing came");
    const resource = { "service.name": "rqlite", "service.instance.id": "n1", zone: "west" };
    expect(attributesOf(last.resource)).toMatchObject(resource);
    expect(collector.headerOf("tenant")).toBe("blue");
    const metrics = metricsIn(last);
    expect(metrics.get("rqlite.http.executions")).toMatchObject({
      unit: "",
      sum: { isMonotonic: true, dataPoints: [{ value: "asInt", asInt: "1" }] },
    });
    expect(metrics.get("rqlite.store.snapshot_persist_duration")).toMatchObject({ unit: "ms", gauge: {} });
    expect(metrics.get("rqlite.snapshot.persist_size")).toMatchObject({ unit: "By", gauge: {} });
    expect(metrics.get("rqlite.db.wal.compact_frames_ratio")).toMatchObject({ unit: "1", gauge: {} });
    const [group] = metrics.get("quolite_write_group_requests")?.histogram?.dataPoints ?? [];
    expect(group).toMatchObject({ count: "1", sum: 1, bucketCounts: ["1", ...Array(10).fill("0")] });
    expect(metrics.get("quolite_log_sync_duration_seconds")?.unit).toBe("s");
  });

  variant("the OTLP exporter supports TLS with a CA, with a client certificate, and without verification", async () => {
    const pair = { cert_chain: readFileSync(pem("node")), private_key: readFileSync(pem("node-key")) };
    const authority = readFileSync(pem("authority"));
    const demanding = await startCollector(ServerCredentials.createSsl(authority, [pair], true));
    const own = ["-otlp-cert", pem("node"), "-otlp-key", pem("node-key")];
    await startNode(runtime, undefined, sendsTo(demanding.endpoint, "-otlp-ca-cert", pem("authority"), ...own));
    const easy = await startCollector(ServerCredentials.createSsl(null, [pair]));
    await startNode(runtime, undefined, sendsTo(easy.endpoint, "-otlp-no-verify"));
    await eventually(() => expect(Math.min(demanding.exports.length, easy.exports.length)).toBeGreaterThan(0));

    // An endpoint may be an IP address, and the system may know the authority.
    vi.stubEnv("SSL_CERT_FILE", pem("authority"));
    vi.stubEnv("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", undefined);
    const byAddress = await startCollector(ServerCredentials.createSsl(null, [pair]));
    await startNode(runtime, undefined, sendsTo(byAddress.endpoint.replace("localhost", "127.0.0.1")));
    await eventually(() => expect(byAddress.exports.length).toBeGreaterThan(0));
    vi.stubEnv("SSL_CERT_FILE", undefined);

    timeoutMs(1_000);
    const distrustful = await startNode(runtime, undefined, sendsTo(easy.endpoint));
    await eventually(() => expect(distrustful.output).toMatch(/\[otlp-metrics\] .* error exporting metrics: /));
    timeoutMs(30_000);
  });
});

test("a node runs with an unreachable OTLP collector, but refuses to start if -otlp-ca-cert is missing", async () => {
  timeoutMs(1_000);
  const server = await startNode("node", undefined, sendsTo("localhost:1", "-otlp-insecure"));
  await eventually(() => expect(server.output).toContain("error exporting metrics: "));
  expect(await server.end("SIGTERM")).toBe(0);

  const flags = sendsTo("localhost:1", "-otlp-ca-cert", "/nowhere.pem");
  const refused = await ServerProcess.launch({ runtime: "node", dir: join(workspace(), "data"), flags });
  expect(await refused.ended).toBe(1);
  expect(refused.output).toContain(
    "failed to start OTLP metrics reporting: open /nowhere.pem: no such file or directory\n",
  );
});
