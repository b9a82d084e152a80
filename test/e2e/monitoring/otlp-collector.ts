/** An OpenTelemetry collector for one test. It keeps all exports. */
import { join } from "node:path";
import { loadPackageDefinition, Server, ServerCredentials, type ServiceClientConstructor } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { onTestFinished } from "vitest";

interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue: string };
}

interface Point {
  readonly attributes: readonly Attribute[];
  readonly value?: "asInt" | "asDouble";
  readonly asInt?: string;
  readonly asDouble?: number;
  readonly startTimeUnixNano?: string;
  readonly timeUnixNano?: string;
  readonly count?: string;
  readonly sum?: number;
  readonly bucketCounts?: readonly string[];
  readonly explicitBounds?: readonly number[];
}

interface Metric {
  readonly name: string;
  readonly unit: string;
  readonly gauge: { readonly dataPoints: readonly Point[] } | null;
  readonly sum: { readonly dataPoints: readonly Point[]; readonly isMonotonic: boolean } | null;
  readonly histogram: { readonly dataPoints: readonly Point[] } | null;
}

/** One export. */
export interface Export {
  readonly resource: { readonly attributes: readonly Attribute[] };
  readonly scopeMetrics: readonly {
    readonly scope: { readonly name: string };
    readonly metrics: readonly Metric[];
  }[];
}

interface Call {
  readonly request: { readonly resourceMetrics: readonly Export[] };
  readonly metadata: { get(name: string): readonly unknown[] };
}

/** A running collector and the exports that it has received. */
export interface OtlpCollector {
  readonly endpoint: string;
  readonly exports: readonly Export[];
  /** Returns a header of the newest export. */
  headerOf(name: string): string;
}

const protocol = loadSync(join(import.meta.dirname, "../../fixtures/otlp-metrics.proto"), {
  longs: String,
  oneofs: true,
  defaults: true,
});
const serviceName = "opentelemetry.proto.collector.metrics.v1.MetricsService";

/** Starts a collector until the end of the test. */
export async function startCollector(credentials = ServerCredentials.createInsecure()): Promise<OtlpCollector> {
  const exports: Export[] = [];
  let newest: Call | null = null;
  const service = serviceName
    .split(".")
    .reduce<unknown>((place, name) => (place as Record<string, unknown>)[name], loadPackageDefinition(protocol));
  const server = new Server();
  server.addService((service as ServiceClientConstructor).service, {
    Export(call: Call, answer: (error: null, value: object) => void) {
      newest = call;
      exports.push(...call.request.resourceMetrics);
      answer(null, {});
    },
  });
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", credentials, (error, bound) => (error === null ? resolve(bound) : reject(error))),
  );
  onTestFinished(() => server.forceShutdown());
  return { endpoint: `localhost:${port}`, exports, headerOf: (name) => String(newest?.metadata.get(name)[0]) };
}

export const attributesOf = ({ attributes }: Pick<Point, "attributes">): Readonly<Record<string, string>> =>
  Object.fromEntries(attributes.map(({ key, value }) => [key, value.stringValue]));
