import { type ChannelCredentials, credentials } from "@grpc/grpc-js";
import proxying from "@grpc/grpc-js/build/src/http_proxy.js";
import { OTLPMetricExporter } from "@opentelemetry/exporter-metrics-otlp-grpc";
import { detectResources, envDetector, type Resource, resourceFromAttributes } from "@opentelemetry/resources";
import type { ScopeMetrics } from "@opentelemetry/sdk-metrics";
import { isLoopbackUrl, messageOf } from "../../base/mod.ts";

// The exporter passes no options on to its channel, so loopback is exempted where our bundled copy of gRPC chooses a proxy.
const { mapProxyName } = proxying;
proxying.mapProxyName = (target, options) =>
  mapProxyName(target, isLoopbackUrl(`http://${target.path}`) ? { "grpc.enable_http_proxy": 0 } : options);

/** TLS settings for the connection. Certificates and keys are PEM in a `Buffer`, or null if absent. */
export interface CollectorTls {
  /** Null to use `GRPC_DEFAULT_SSL_ROOTS_FILE_PATH`. */
  readonly authorities: unknown;
  readonly cert: unknown;
  readonly key: unknown;
  /** Whether to skip verifying the collector's certificate. */
  readonly trustsAnyServer: boolean;
}

interface CollectorOptions {
  /** `host:port`. */
  readonly endpoint: string;
  /** Null to connect without TLS. */
  readonly tls: CollectorTls | null;
  readonly version: string;
  readonly nodeId: string;
}

/**
 * A client for an OpenTelemetry collector, which connects on the first export. The OpenTelemetry packages honour the `OTEL_…` environment
 * variables for headers, limits and resource attributes.
 */
export class Collector {
  readonly #exporter: OTLPMetricExporter;
  readonly #resource: Resource;

  /** Throws if certificate and key do not match. */
  constructor({ endpoint, tls, version, nodeId }: CollectorOptions) {
    this.#exporter = new OTLPMetricExporter({
      url: `${tls === null ? "http" : "https"}://${endpoint}`,
      credentials: tls === null ? credentials.createInsecure() : secured(tls),
    });
    const node = { "service.name": "rqlite", "service.version": version, "service.instance.id": nodeId };
    this.#resource = resourceFromAttributes(node).merge(detectResources({ detectors: [envDetector] }));
  }

  /** Sends metrics once. Resolves to an error message, or to null if the collector has received them. */
  send(scopeMetrics: ScopeMetrics[]): Promise<string | null> {
    return new Promise<string | null>((resolve) => {
      this.#exporter.export({ resource: this.#resource, scopeMetrics }, ({ error }) =>
        resolve(error === undefined ? null : messageOf(error)),
      );
    }).catch(messageOf);
  }

  /** Closes the connection. */
  async close(): Promise<void> {
    await this.#exporter.shutdown();
  }
}

function secured({ authorities, cert, key, trustsAnyServer }: CollectorTls): ChannelCredentials {
  const check = trustsAnyServer ? { rejectUnauthorized: false, checkServerIdentity: () => undefined } : {};
  return unnamedByAddress(credentials.createSsl(authorities as Pem, key as Pem, cert as Pem, check));
}

/**
 * Stops the client from sending an IP address as the server name (SNI), which TLS forbids and which makes Bun and Deno refuse to connect.
 * The gRPC package has no option for this.
 */
function unnamedByAddress(secure: ChannelCredentials): ChannelCredentials {
  const create = secure._createSecureConnector.bind(secure);
  secure._createSecureConnector = (...given) => {
    const connector = create(...given);
    const options: unknown = "connectionOptions" in connector ? connector.connectionOptions : null;
    if (options instanceof Object && "host" in options && ipAddress.test(String(options.host)))
      Reflect.deleteProperty(options, "servername");
    return connector;
  };
  return secure;
}

const ipAddress = /^[\d.]+$|:/;

type Pem = Parameters<typeof credentials.createSsl>[0];
