import type { AnsweredRequest, HttpConfig } from "../api/http/mod.ts";
import { type App, createApp } from "../api/routes/mod.ts";
import { Certificates, type ClusterKeys, type NodeCredentials, Revocations, readHttpTls } from "../auth/mod.ts";
import {
  build,
  done,
  failed,
  goDuration,
  type Hasher,
  logFields,
  logWord,
  memoryShare,
  messageOf,
  type Outcome,
  type ProcessMemory,
} from "../base/mod.ts";
import type { NodeHost } from "../cluster/host/mod.ts";
import { type Config, isLoopback, isUnspecifiedIp } from "../config/mod.ts";
import { Guests, type HubServices } from "../edge/hub/mod.ts";
import type { AcceptGuest, HttpServer, HttpsOptions, Logger, RuntimePorts, ServerTls } from "../ports/mod.ts";
import { housekeeper, internalOptions, type Service } from "../service/mod.ts";
import { kinds } from "../sql/kinds/mod.ts";
import { asOwnSql, plainOptions } from "../sql/results/mod.ts";
import { MeasuredMemory, openNameless } from "../storage/work/mod.ts";
import { boundAddress } from "./bound-address.ts";
import { listenError } from "./error-hints.ts";
import { MemoryGuard } from "./memory-guard.ts";
import type { Monitoring } from "./monitoring/mod.ts";
import { portOf } from "./network.ts";
import { nodeMetrics, Sampler } from "./samples/mod.ts";
import {
  type ApiSettings,
  BusyPoll,
  importServingThreads,
  type ListenSettings,
  type ServingThreads,
} from "./serving/mod.ts";
import type { KeyCertificates } from "./tls/mod.ts";

/** File descriptors reserved for the node's own files. */
const ownFilesMax = 100;
/** Fraction of the file descriptors reserved for peers and brief peaks. */
const reservedShare = 1 / 8;

/** Returns the number of client connections that the limit on open files allows, or infinity if no limit is known. */
function connectionsMax({ process: system }: RuntimePorts): number {
  const openFilesMax = system.openFilesMax?.() ?? Number.POSITIVE_INFINITY;
  return Math.max(1, Math.floor(openFilesMax * (1 - reservedShare)) - ownFilesMax);
}

/** Formats a line of `-http-log`: `127.0.0.1 POST /db/execute 200 1.2ms user=ada`. */
function requestLine({
  remoteAddress,
  method,
  path,
  status,
  elapsedMs,
  user,
  database = null,
}: AnsweredRequest): string {
  const duration = goDuration(Math.round(elapsedMs * 1000) / 1000);
  return `${remoteAddress} ${method} ${logWord(path)} ${status} ${duration}${logFields({ user, db: database })}`;
}

/** Memory budget for request bodies, as a multiple of the maximum body size. Small nodes get one. */
const bodiesMax = 4;

export interface HttpApiOptions {
  readonly ports: RuntimePorts;
  readonly config: Config;
  readonly log: Logger;
  readonly service: Service;
  readonly credentials: NodeCredentials;
  readonly keys: ClusterKeys | null;
  readonly monitoring: Monitoring;
  /** Always called on the main thread. */
  readonly acceptGuest: AcceptGuest;
  /** Returns null while the node refuses clients. */
  host(): NodeHost | null;
  /** A request handler has thrown. */
  failed(error: unknown): void;
}

/** An open port for clients. */
export interface ClientListener {
  readonly server: HttpServer;
  /** Null if the main thread serves the clients. */
  readonly threads: Pick<ServingThreads, "count" | "measure" | "sendMemberUrls" | "settingsChanged"> | null;
  /** For example `127.0.0.1:4001`. */
  readonly boundAddress: string;
  /** Guests connect to this port, so a node without it loads none of their code. */
  createGuests(services: HubServices, hasher: Hasher): Guests;
}

/** Creates the API, and begins to sample the metrics, which only the API reports. */
export function createHttpApi(options: HttpApiOptions): App {
  const { ports, config, monitoring } = options;
  const samples = new Sampler({
    clock: ports.clock,
    timers: ports.timers,
    node: { startedMs: monitoring.startedMs, hasWebhook: config.webhook !== null },
    metrics: nodeMetrics(monitoring, ports.process),
    refresh: () => monitoring.count(),
  });
  return createApp(options.service, { ...httpConfig(options), samples });
}

function apiSettings({ config, keys }: HttpApiOptions): ApiSettings {
  const { httpAddress, httpAdvertised } = config;
  return {
    versionHeader: build.version,
    allowOrigin: config.httpAllowOrigin,
    databaseDomain: config.httpDatabaseDomain,
    nodeId: config.nodeId,
    servedBy: httpAdvertised.text,
    listener: {
      names: [httpAddress.host, httpAdvertised.host],
      port: httpAddress.port ?? 0,
      hasTls: config.httpTls !== null,
      isLoopback: isLoopback(httpAddress),
    },
    takesTokens: (keys ?? config.authTokenKeyFile ?? config.authJwks) !== null,
    takesPasswords: config.authFile !== null,
    bodyBytesMax: config.httpBodyBytesMax,
    bodiesBytesMax: memoryShare(config.memoryBytesMax, bodiesMax, 1) * config.httpBodyBytesMax,
    readTimeoutMs: config.httpRequestTimeoutMs,
  };
}

/** Returns the main thread's view of the process's memory. It has no limit until the store is open. */
function processMemory(options: HttpApiOptions): ProcessMemory {
  let measured: ProcessMemory | undefined;
  return {
    allows(bytes, heldBytes) {
      const host = options.host();
      if (host !== null) measured ??= new MeasuredMemory(options.ports, host.pool.memory.system);
      return measured?.allows(bytes, heldBytes) ?? true;
    },
  };
}

function httpConfig(options: HttpApiOptions): HttpConfig {
  const { config, log, credentials } = options;
  const { clock, timers, entropy, files } = options.ports;
  return {
    ...apiSettings(options),
    processMemory: processMemory(options),
    authorizer: credentials.authorizer,
    userOf: credentials.userOf,
    servesProfiles: config.servesProfiles,
    revocations: new Revocations(credentials.isRevoked, timers),
    entropy,
    gunzip: options.ports.gunzip,
    temporaryFiles: {
      open: () => openNameless(options.ports, config.dataDir),
      freeBytes: () => files.space(config.dataDir).freeBytes,
    },
    clock,
    timers,
    metrics: options.monitoring.metrics,
    registry: options.monitoring.registry,
    answered: config.httpLog ? (about) => log.log("http", requestLine(about)) : null,
    audited: (about, details) => log.log("audit", requestLine(about) + logFields(details)),
    notice: (text) => log.log("http", text),
    failed: (error) => options.failed(error),
    // For an application's own HTTP server, which passes requests without their connections.
    getConnInfo: () => ({ remote: { address: "this process" } }),
  };
}

/** Opens the port for clients, which serves `app`. */
export async function listenToClients(options: HttpApiOptions, app: App): Promise<Outcome<ClientListener>> {
  const { ports, config } = options;
  const { httpAddress } = config;
  try {
    const secured = await secureClients(options);
    const https = secured?.https ?? null;
    const settings = {
      host: httpAddress.host,
      port: portOf(httpAddress),
      headerBytesMax: config.httpHeaderBytesMax,
      connectionsMax: Math.min(config.httpConnectionsMax, connectionsMax(ports)),
      headMsMax: config.httpRequestTimeoutMs,
      idleMsMax: config.httpIdleTimeoutMs,
      unsentBytesMax: config.memoryPlan.unsentBytesMax,
      unparsedBytesMax: config.memoryPlan.unparsedBytesMax,
    };
    const started = config.httpThreads === 0 ? null : await serveInThreads(options, app, settings, https);
    const threads = started?.ok === true ? started.value : null;
    // If the threads failed, the main thread tries, and reports a port in use or invalid certificates.
    const server = threads ?? (await serveOnMain(options, app, settings, https));
    if (started?.ok === false)
      options.log.log("http", `-http-threads has no effect, and the main thread serves the clients: ${started.error}`);
    const { certificates } = options.monitoring;
    if (https !== null) certificates.use("http", https.tls);
    secured?.watch((renewed) => {
      const accepted = (): void => certificates.use("http", renewed);
      if (threads !== null) return threads.renewTls(renewed, accepted);
      server.renewTls(renewed);
      accepted();
    });
    return done({
      server,
      threads,
      boundAddress: boundAddress(httpAddress, server.port),
      createGuests: (services, hasher) =>
        new Guests(services, {
          config,
          ports: { ...ports, hasher },
          log: options.log,
          connectionsMax: settings.connectionsMax,
        }),
    });
  } catch (error) {
    const { process: system } = ports;
    return failed(`failed to start HTTP server: ${listenError(error, "-http-addr", system.os)}`);
  }
}

type PortSettings = Omit<ListenSettings, "tls">;

function serveOnMain(
  options: HttpApiOptions,
  app: App,
  settings: PortSettings,
  https: HttpsOptions | null,
): Promise<HttpServer> {
  const { ports, config } = options;
  const { guardedBytes } = config.memoryPlan;
  const guard = guardedBytes === null ? null : new MemoryGuard(ports, guardedBytes);
  const { process: system } = ports;
  const guarded = guard?.around(app) ?? app;
  // On a single core, busy polling would steal time from the threads that do the work.
  const served = system.cpus > 1 ? new BusyPoll(ports).around(guarded) : guarded;
  return ports.serveHttp(served, {
    ...settings,
    https,
    processMemory: processMemory(options),
    webSockets: guard?.aroundSockets(app.webSockets) ?? app.webSockets,
    acceptGuest: guard?.aroundGuests(options.acceptGuest) ?? options.acceptGuest,
  });
}

async function serveInThreads(
  options: HttpApiOptions,
  app: App,
  settings: PortSettings,
  https: HttpsOptions | null,
): Promise<Outcome<ServingThreads>> {
  const { ports, config } = options;
  const { process: system } = ports;
  if (system.os !== "linux") return failed("only Linux lets threads share a port");
  if (!config.memoryPlan.allowsServingThreads) return failed("they need a node with 512 MiB of memory");
  try {
    const serving = await importServingThreads();
    const threads = await serving.ServingThreads.start({
      ...options,
      app,
      config: httpConfig(options),
      count: config.httpThreads,
      api: apiSettings(options),
      // Without a spare core, busy polling would steal time from the threads that do the work.
      polls: system.cpus > config.httpThreads,
      wasm: await system.loadWasm(),
      listen: { ...settings, tls: https?.tls ?? null },
      confirm: () => confirmLeadership(options.service),
      refusedHandshake: (...refusal) => https?.refused(...refusal),
      log: (text) => options.log.log("http", text),
    });
    return done(threads);
  } catch (error) {
    return failed(messageOf(error));
  }
}

/** Runs a linearizable read without a result. It has no timeout to spend on another leader. */
async function confirmLeadership(service: Service): Promise<boolean> {
  const body = new TextEncoder().encode(asOwnSql("SELECT 1"));
  const requestOptions = internalOptions("linearizable", plainOptions, 0);
  const reply = await service.submit({ kind: kinds.query.text, body, requestOptions, isBarrier: true }, housekeeper);
  return reply.type === "json" && reply.failure === null;
}

/** Returns the issuer for `-http-cert auto`. Throws if the node has no cluster key. */
async function automaticCertificates({ ports, config, keys }: HttpApiOptions): Promise<KeyCertificates> {
  if (keys === null) throw new Error("-http-cert auto needs -cluster-key, from which the certificate is derived");
  const named = [config.httpAdvertised.host, config.httpAddress.host, "localhost", "127.0.0.1", "::1"];
  const hosts = [...new Set(named)].filter((host) => host !== "" && !isUnspecifiedIp(host));
  const tls = await import("./tls/mod.ts");
  return new tls.KeyCertificates(keys, "https", hosts, ports.entropy);
}

/** Returns null for plain HTTP. Throws if a file can't be read. */
async function secureClients(
  options: HttpApiOptions,
): Promise<{ readonly https: HttpsOptions; watch(renewed: (tls: ServerTls) => void): void } | null> {
  const { ports, config, log } = options;
  const { httpTls } = config;
  if (httpTls === null) return null;
  const automatic = httpTls.keyFile === "" ? await automaticCertificates(options) : null;
  const tls = readHttpTls(ports.files, httpTls, await automatic?.issue());
  if (!tls.ok) throw new Error(tls.error);
  const logHttp = (text: string): void => log.log("http", text);
  const https: HttpsOptions = {
    tls: tls.value,
    refused: (from, reason) => logHttp(`TLS handshake error from ${from}: ${reason}`),
  };
  if (automatic !== null)
    return { https, watch: (renewed) => automatic.watch(log, ({ cert, key }) => renewed({ ...tls.value, cert, key })) };
  const certificates = new Certificates(ports.files, httpTls, tls.value, ports.timers, logHttp);
  return { https, watch: (renewed) => certificates.watch(renewed) };
}
