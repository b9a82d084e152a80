import { formatGoDuration, memoryShare, moveToGuestAdvice, nodeId, planMemory } from "../base/mod.ts";
import type { Program } from "../ports/mod.ts";
import type {
  Config,
  DiscoveryConfig,
  ExtensionPack,
  HttpTlsConfig,
  NodeTlsConfig,
  OtlpConfig,
  ReplicateConfig,
} from "./config.ts";
import { type ParsedFlags, type ParseStop, parseFlags } from "./flag-parser.ts";
import { helpText } from "./help-text.ts";
import type { HostEnvironment } from "./host-environment.ts";
import { hubOf } from "./hub.ts";
import {
  allExtensions,
  discoveryModes,
  extensionPacks,
  logLevels,
  memoryShares,
  type OptionValues,
  optionNames,
  optionTable,
  shortHeaderBytesMax,
} from "./option-table.ts";
import { shownValue } from "./shown-command.ts";
import { type Identity, validate } from "./validation.ts";

const milli = 1_000_000n;
const second = 1_000n * milli;

/** Raft's times in nanoseconds. */
interface RaftTiming {
  readonly heartbeatTimeoutNs: bigint;
  readonly electionTimeoutNs: bigint;
  readonly leaderLeaseTimeoutNs: bigint;
  readonly commitTimeoutNs: bigint;
  readonly snapshotIntervalNs: bigint;
}

/** Returns the times of the flags. 0 is replaced by Raft's default. */
function raftTiming(values: OptionValues): RaftTiming {
  return {
    heartbeatTimeoutNs: values["raft-heartbeat-timeout"] || second,
    electionTimeoutNs: values["raft-election-timeout"] || second,
    leaderLeaseTimeoutNs: values["raft-leader-lease-timeout"] || 500n * milli,
    commitTimeoutNs: values["raft-commit-timeout"] || 50n * milli,
    snapshotIntervalNs: values["raft-snap-int"] || 120n * second,
  };
}

/** Returns the first error in the times; null: there is none. */
function raftTimingError(timing: RaftTiming): string | null {
  const { heartbeatTimeoutNs, electionTimeoutNs, leaderLeaseTimeoutNs } = timing;
  if (heartbeatTimeoutNs < 5n * milli) return "HeartbeatTimeout is too low";
  if (electionTimeoutNs < 5n * milli) return "ElectionTimeout is too low";
  if (timing.commitTimeoutNs < milli) return "CommitTimeout is too low";
  if (timing.snapshotIntervalNs < 5n * milli) return "SnapshotInterval is too low";
  if (leaderLeaseTimeoutNs < 5n * milli) return "LeaderLeaseTimeout is too low";
  if (leaderLeaseTimeoutNs > heartbeatTimeoutNs)
    return `LeaderLeaseTimeout (${formatGoDuration(leaderLeaseTimeoutNs)}) cannot be larger than heartbeat timeout (${formatGoDuration(heartbeatTimeoutNs)})`;
  if (electionTimeoutNs < heartbeatTimeoutNs)
    return `ElectionTimeout (${formatGoDuration(electionTimeoutNs)}) must be equal or greater than Heartbeat Timeout (${formatGoDuration(heartbeatTimeoutNs)})`;
  return null;
}

/** The result of a command line. */
export type CommandLine =
  | { readonly type: "run"; readonly config: Config }
  /** End the process with this code. `error` goes to stderr: as a log line if `logged`, otherwise as it is. */
  | {
      readonly type: "exit";
      readonly code: 0 | 1 | 2;
      readonly error: string;
      readonly logged: boolean;
      /** Whether `error` is the help, which belongs on stdout. */
      readonly isHelp?: boolean;
    };

type NodeFlags = ParsedFlags<typeof optionTable>;

/** Flags that say how `-replicate` works. */
const shippingFlags = [
  "replicate-interval",
  "replicate-snapshot-interval",
  "replicate-retention",
  "replicate-fine-retention",
  "replicate-stop-timeout",
  "replicate-takeover",
] as const;

/** Data directory of a node that is told none. */
export const defaultDir = "./quolite-data";
/** Flags for limits, with their lowest and highest values. */
const flagRanges = [
  ["http-body-max", 1024n, 1_073_741_824n],
  ["http-header-max", 1024n, 1_048_576n],
  ["http-conns-max", 1n, 1_000_000n],
  ["sql-length-max", 1024n, 1_000_000_000n],
  ["sql-result-max", 1_048_576n, 536_870_912n],
  ["sql-memory-max", 16_777_216n, 1_099_511_627_776n],
] as const;
const segmentRange = [1_048_576n, 1_073_741_824n] as const;
const readersMax = 64n;
const httpThreadsMax = 64n;
const shippingIntervalNsMin = 100_000_000n;
/** With less a node does not even start. */
const memoryLeast = 67_108_864n;

/** Returns an error if a cluster key is among the arguments. It must be the first check, because other errors quote their argument. */
export const exposedKeyError = (args: readonly string[]): string | null =>
  args.some((word) => /qlk_[0-9a-f]{32}/i.test(word))
    ? "expected the path of a file, found a cluster key; save the key in a file, or set QUOLITE_CLUSTER_KEY to it"
    : null;

/**
 * Parses and checks the command line of a node. The order of the checks decides which error is reported, and is part of the
 * contract.
 */
export function parseCommandLine(
  commandLine: readonly string[],
  program: Program,
  environment: HostEnvironment,
): CommandLine {
  if (commandLine.length === 0 && program === "rqlited")
    return exit(1, "failed to parse command-line flags: missing required argument: DataPath", true);
  const exposed = exposedKeyError(commandLine);
  if (exposed !== null) return fatal(exposed);
  // Under rqlite's name, messages are rqlite's.
  const hint = (text: string): string => (program === "quolite" ? text : "");
  const parsed = parseFlags(optionTable, commandLine);
  if (!parsed.ok) return stopped(parsed.error, program);
  const { given, rest } = parsed.value;
  const intervalFlag = given.has("otlp-metrics-interval") ? "otlp-metrics-interval" : "otlp-interval";
  const values = { ...parsed.value.values, "otlp-metrics-interval": parsed.value.values[intervalFlag] };
  if (values.version) return exit(0, `${versionLine(program, environment)}\n`);
  if (given.has("otlp-interval") && intervalFlag !== "otlp-interval")
    return fatal("-otlp-interval is another name for -otlp-metrics-interval; give only one of them");
  const reapFlags = ["raft-reap-node-timeout", "raft-reap-read-only-node-timeout"] as const;
  const tooLow = reapFlags.find((name) => given.has(name) && values[name] <= 0n);
  if (tooLow !== undefined) return fatal(`-${tooLow} must be greater than 0`);
  const [dir = program === "quolite" ? defaultDir : "", ...excess] = rest;
  const [next] = excess;
  if (next !== undefined) {
    const refusal = `arguments after data directory (${shownValue(dir)}) are not accepted ([${excess.map(shownValue).join(" ")}])`;
    const advice = next.startsWith("-") ? `write the flags before ${dir}` : "quolite help lists the commands";
    return exit(1, `${refusal}${hint(`; ${advice}`)}\n`);
  }
  if (program === "quolite" && /^(?:true|false|yes|no|on|off)$/i.test(dir) && !environment.exists(dir))
    return fatal(`a flag takes its value as -flag=${dir}; for a data directory of this name write ./${dir}`);
  const identity = validate(values, dir.trim(), environment.exists);
  if ("error" in identity) return fatal(identity.error + hint(addressAdvice(identity.error)));
  const fault = boundError(values) ?? backupError(parsed.value);
  if (fault !== null) return fatal(fault);
  const hub = hubOf(parsed.value, identity.httpAddress);
  if (!hub.ok) return fatal(hub.error);
  const timing = raftTiming(values);
  const timingError = raftTimingError(timing);
  if (timingError !== null)
    return exit(1, `failed to open store: creating the raft system failed: ${timingError}`, true);
  const dataDir = environment.resolvePath(dir.trim());
  const { memoryBytes, hardMemoryBytes = memoryBytes } = environment;
  const processBytesMax = Number(values["memory-max"]) || memoryBytes;
  const systemBytesMax = processBytesMax > memoryBytes ? hardMemoryBytes : memoryBytes;
  const machine = {
    os: environment.os,
    cpus: environment.cpus,
    systemBytesMax,
    processBytesMax,
    memoryBytesMax: processBytesMax - environment.runtimeBytes,
    memoryPlan: planMemory(systemBytesMax, processBytesMax, environment.runtimeBytes),
  };
  const fitted = { ...values, ...sharesOf(machine, parsed.value) };
  const config = buildConfig({ values: fitted, given, rest }, identity, timing, dataDir, machine);
  return { type: "run", config: Object.freeze({ ...config, hub: Object.freeze(hub.value) }) };
}

function stopped(stop: ParseStop, program: Program): CommandLine {
  const isOurs = program === "quolite";
  if (stop.type === "help") return { type: "exit", code: 0, error: helpText(program), logged: false, isHelp: isOurs };
  const [message = "", expected] = stop.message.split(/\n(?=expected )/);
  if (message.includes("defined: -raft-outbound-only"))
    return fatal(`-raft-outbound-only has been removed: ${moveToGuestAdvice}`);
  const advice =
    isOurs && /defined: -p(?:ort)?$/.test(message) ? "; the port is a part of -http-addr localhost:4001" : "";
  return exit(2, `${message}${advice} (${program} -h lists all flags)\n${isOurs && expected ? `${expected}\n` : ""}`);
}

function addressAdvice(error: string): string {
  if (error.endsWith("invalid join address"))
    return ": expected a member's Raft address as HOST:PORT without http://, such as localhost:4002";
  return error.endsWith("address not valid") ? ": write HOST:PORT, such as localhost:4001" : "";
}

/** Returns the data directory as a node's command line spells it, or null if that names none or is malformed. */
export function dataDirArgument(commandLine: readonly string[]): string | null {
  const parsed = parseFlags(optionTable, commandLine);
  return parsed.ok && parsed.value.rest.length === 1 ? (parsed.value.rest[0] ?? null) : null;
}

/** Returns the limits that follow from the node's memory. Flags on the command line keep their values. */
function sharesOf({ memoryBytesMax, memoryPlan }: Machine, { values, given }: NodeFlags): Partial<OptionValues> {
  const fitted = Object.entries(memoryShares).flatMap(([name, least]) => {
    const option = name as keyof typeof memoryShares;
    const share = memoryShare(memoryBytesMax, Number(values[option]), least);
    return given.has(option) ? [] : [[option, BigInt(share)]];
  });
  const hasShortHeaders = memoryPlan.hasShortHeaders && !given.has("http-header-max");
  return { ...Object.fromEntries(fitted), ...(hasShortHeaders && { "http-header-max": shortHeaderBytesMax }) };
}

const exit = (code: 0 | 1 | 2, error: string, logged = false): CommandLine => ({ type: "exit", code, error, logged });
const fatal = (message: string): CommandLine => exit(1, `fatal: ${message}\n`);

/** Returns the text of `-version`. */
export function versionLine(program: Program, environment: HostEnvironment): string {
  const runtime = environment.runtime.replaceAll(" ", "-");
  const build = `commit ${environment.commit}, compiler ${environment.compiler}`;
  return `${program} ${environment.version} ${environment.os} ${environment.arch} ${runtime} sqlite${environment.sqliteVersion} (${build})`;
}

function boundError(values: OptionValues): string | null {
  const outside = flagRanges.find(([name, least, most]) => values[name] < least || values[name] > most);
  if (outside !== undefined) return `-${outside[0]} must be between ${outside[1]} and ${outside[2]}`;
  if (values["memory-max"] > 0n && values["memory-max"] < memoryLeast)
    return `-memory-max must be 0 or at least ${memoryLeast}`;
  const segmentBytes = values["raft-log-segment"];
  if (segmentBytes > 0n && (segmentBytes < segmentRange[0] || segmentBytes > segmentRange[1]))
    return `-raft-log-segment must be 0 or between ${segmentRange[0]} and ${segmentRange[1]}`;
  if (values["replicate-interval"] < shippingIntervalNsMin)
    return `-replicate-interval must be at least ${formatGoDuration(shippingIntervalNsMin)}`;
  if (values["replicate-snapshot-interval"] <= 0n) return "-replicate-snapshot-interval must be greater than zero";
  if (values["replicate-retention"] < 0n) return "-replicate-retention must not be negative";
  if (values["replicate-fine-retention"] < 0n) return "-replicate-fine-retention must not be negative";
  if (values["db-timeout"] < 0n) return "-db-timeout must not be negative";
  if (values["replicate-stop-timeout"] < 0n) return "-replicate-stop-timeout must not be negative";
  if (values.readers > readersMax) return `-readers must be at most ${readersMax}`;
  if (values["http-threads"] < -1n || values["http-threads"] > httpThreadsMax)
    return `-http-threads must be between -1 and ${httpThreadsMax}`;
  const known: readonly string[] = ["", allExtensions, ...extensionPacks];
  const unknown = values.extensions.split(",").find((name) => !known.includes(name.trim()));
  if (unknown !== undefined)
    return `-extensions has no pack "${unknown.trim()}": there are ${known.slice(1).join(", ")}`;
  if (!/^(?:[\w-]+(?:\.[\w-]+)*)?$/.test(values["http-db-domain"]))
    return "-http-db-domain must be a domain without a port or a wildcard, such as db.example.com";
  // These become headers of every response.
  const header = (["http-allow-origin", "http-adv-addr", "http-addr"] as const).find(
    (name) => !/^[\x20-\x7e]*$/.test(values[name]),
  );
  return header === undefined ? null : `-${header} must be printable ASCII`;
}

/** Returns a line for each flag on the command line that has no effect. */
const noticesOf = ({ given }: NodeFlags): readonly string[] =>
  optionNames.flatMap((name) => {
    const { withoutEffect } = optionTable[name];
    return given.has(name) && withoutEffect !== undefined ? `-${name} has no effect: ${withoutEffect}` : [];
  });

/** Returns an error for a flag that has no effect without `-replicate`. */
function backupError({ values, given }: NodeFlags): string | null {
  // An unset shell variable must not turn encryption off.
  if (given.has("backup-recipients") && values["backup-recipients"] === "")
    return "-backup-recipients must be the path of a file, but is empty";
  if (values.replicate !== "") return null;
  const name = shippingFlags.find((name) => given.has(name));
  return name === undefined ? null : `-${name} needs -replicate`;
}

/** The meaning of `-http-threads=-1`. It leaves two cores to the main thread and the engine. */
const automaticHttpThreads = ({ os, cpus, memoryPlan }: Machine): number =>
  os !== "linux" || cpus < 4 ? 0 : Math.min(cpus - 2, memoryPlan.servingThreads);

/** Returns the packs of `-extensions`, each once. */
function extensions({ extensions }: OptionValues): readonly ExtensionPack[] {
  const wanted = extensions.split(",").map((name) => name.trim());
  return extensionPacks.filter((name) => wanted.includes(name) || wanted.includes(allExtensions));
}

const toMs = (durationNs: bigint): number => Number(durationNs) / 1e6;
const notNegative = (value: bigint): number => Math.max(0, Number(value));

/** Share of the machine that a node may use. */
type Machine = Pick<HostEnvironment, "os" | "cpus"> &
  Pick<Config, "systemBytesMax" | "processBytesMax" | "memoryBytesMax" | "memoryPlan">;

function buildConfig(
  flags: NodeFlags,
  identity: Identity,
  timing: RaftTiming,
  dataDir: string,
  machine: Machine,
): Omit<Config, "hub"> {
  const { values, given } = flags;
  const { cpus, systemBytesMax, processBytesMax, memoryBytesMax, memoryPlan } = machine;
  const logLevel = logLevels.find((level) => level === values["raft-log-level"].toUpperCase());
  return Object.freeze<Omit<Config, "hub">>({
    dataDir,
    nodeId: nodeId(identity.nodeId),
    httpAddress: Object.freeze(identity.httpAddress),
    httpAdvertised: Object.freeze(identity.httpAdvertised),
    httpTls: httpTls(values),
    httpAllowOrigin: values["http-allow-origin"] || null,
    httpDatabaseDomain: values["http-db-domain"].toLowerCase() || null,
    httpBodyBytesMax: Number(values["http-body-max"]),
    httpHeaderBytesMax: Number(values["http-header-max"]),
    httpConnectionsMax: Number(values["http-conns-max"]),
    httpThreads: values["http-threads"] < 0n ? automaticHttpThreads(machine) : Number(values["http-threads"]),
    httpRequestTimeoutMs: Math.max(0, toMs(values["http-request-timeout"])),
    httpIdleTimeoutMs: Math.max(0, toMs(values["http-idle-timeout"])),
    raftAddress: Object.freeze(identity.raftAddress),
    raftAdvertised: Object.freeze(identity.raftAdvertised),
    raftLogLevel: logLevel ?? "INFO",
    heartbeatTimeoutMs: toMs(timing.heartbeatTimeoutNs),
    electionTimeoutMs: toMs(timing.electionTimeoutNs),
    leaderLeaseTimeoutMs: toMs(timing.leaderLeaseTimeoutNs),
    commitTimeoutMs: toMs(timing.commitTimeoutNs),
    applyTimeoutMs: toMs(values["raft-apply-timeout"]),
    shutdownStepdown: values["raft-shutdown-stepdown"],
    clusterKeyFile: values["cluster-key"] || null,
    isKeyWaived: values["without-cluster-key"],
    authFile: values.auth || null,
    authTokenKeyFile: values["auth-jwt-key"] || null,
    authJwks: values["auth-jwks"] || null,
    authIssuer: values["auth-issuer"] || null,
    authAudience: values["auth-audience"] || null,
    joinAs: values["join-as"] || null,
    join: Object.freeze(values.join === "" ? [] : values.join.split(",")),
    joinAttempts: notNegative(values["join-attempts"]),
    joinIntervalMs: Math.max(0, toMs(values["join-interval"])),
    discovery: discovery(values),
    bootstrapExpect: notNegative(values["bootstrap-expect"]),
    bootstrapExpectTimeoutMs: toMs(values["bootstrap-expect-timeout"]),
    connectTimeoutMs: toMs(values["cluster-connect-timeout"]),
    voter: !values["raft-non-voter"] && values.hub === "",
    nodeTls: nodeTls(values),
    compressSnapshots: values["compress-snap-transport"],
    removeShutdown: values["raft-remove-shutdown"],
    clusterRemoveShutdown: values["raft-cluster-remove-shutdown"],
    reapTimeoutMs: toMs(values["raft-reap-node-timeout"]),
    reapReadOnlyTimeoutMs: toMs(values["raft-reap-read-only-node-timeout"]),
    logSegmentBytes: Number(values["raft-log-segment"]) || null,
    checkpointEntries: Number(values["raft-snap"] || optionTable["raft-snap"].initial),
    checkpointLogBytes: values["raft-snap-int"] === 0n ? 0 : Number(values["raft-snap-wal-size"]),
    checkpointIntervalMs: toMs(timing.snapshotIntervalNs),
    changeBytesMax: Number(values["changes-keep"]),
    unsentChangeBytesMax: Number(values["cdc-keep"]),
    autoVacuumIntervalMs: Math.max(0, toMs(values["auto-vacuum-int"])),
    autoOptimizeIntervalMs: Math.max(0, toMs(values["auto-optimize-int"])),
    autoBackupFile: values["auto-backup"] || null,
    autoRestoreFile: values["auto-restore"] || null,
    webhook: values["cdc-config"] || null,
    replicate: replicate(values),
    backupRecipientsFile: values["backup-recipients"] || null,
    backupIdentityFiles: Object.freeze((given.get("backup-identity") ?? []).filter(Boolean)),
    restoreFrom:
      values["restore-from"] === "" ? null : { url: values["restore-from"], at: values["restore-at"] || null },
    systemBytesMax,
    processBytesMax,
    memoryBytesMax,
    memoryPlan,
    foreignKeys: values.fk,
    isForeignKeysSet: given.has("fk"),
    extensions: Object.freeze(extensions(values)),
    extensionPaths: Object.freeze(values["extensions-path"].split(",").filter((path) => path !== "")),
    statementBounds: Object.freeze({
      sqlBytesMax: Number(values["sql-length-max"]),
      resultBytesMax: Number(values["sql-result-max"]),
      parseBytesMax: memoryPlan.parseBytesMax,
    }),
    sqlMemoryBytesMax: Number(values["sql-memory-max"]),
    readers: Number(values.readers) || Math.max(1, Math.min(cpus - 1, memoryPlan.readersMax)),
    readOnlyConnectionsMax: notNegative(values["db-max-ro-conns"]),
    writeQueueCapacity: notNegative(values["write-queue-capacity"]),
    writeQueueBatchSize: notNegative(values["write-queue-batch-size"]),
    writeQueueTimeoutMs: toMs(values["write-queue-timeout"]),
    writeQueueTransaction: values["write-queue-tx"],
    transactions: Object.freeze({
      openMax: Number(values["tx-max"]),
      isParallel: values["tx-parallel"],
      isImmediate: values["tx-immediate"],
      waitMsMax: Math.max(0, toMs(values["tx-wait-max"])),
      lockMsMax: Math.max(0, toMs(values["tx-lock-max"])),
      idleMsMax: Math.max(0, toMs(values["tx-idle-max"])),
      ageMsMax: Math.max(0, toMs(values["tx-age-max"])),
    }),
    requestKeysKeepMs: toMs(values["request-keys-keep"]),
    slowQueryMs: toMs(values["slow-query"]),
    queryLog: values["query-log"] || null,
    dbTimeoutMs: toMs(values["db-timeout"]),
    httpLog: values["http-log"],
    servesProfiles: values["http-pprof"],
    notices: Object.freeze(noticesOf(flags)),
    otlp: otlp(values),
    cpuProfileFile: values["cpu-profile"] || null,
    heapProfileFile: values["mem-profile"] || null,
  });
}

function replicate(values: OptionValues): ReplicateConfig | null {
  if (values.replicate === "") return null;
  return Object.freeze({
    url: values.replicate,
    intervalMs: toMs(values["replicate-interval"]),
    snapshotIntervalMs: toMs(values["replicate-snapshot-interval"]),
    retentionMs: toMs(values["replicate-retention"]),
    fineRetentionMs: toMs(values["replicate-fine-retention"]),
    stopTimeoutMs: values["replicate-stop-timeout"] === 0n ? null : toMs(values["replicate-stop-timeout"]),
    takesOver: values["replicate-takeover"],
  });
}

/** Returns null without a certificate. The other flags have no effect then. */
function httpTls(values: OptionValues): HttpTlsConfig | null {
  const certFile = values["http-cert"];
  if (certFile === "") return null;
  return Object.freeze({
    certFile,
    keyFile: values["http-key"],
    caCertFile: values["http-ca-cert"] || null,
    verifyClient: values["http-verify-client"],
    verifyCommonName: values["http-verify-common-name"] || null,
  });
}

/**
 * Returns null without a certificate and authorities. Authorities alone cause an error later, when the files are read.
 */
function nodeTls(values: OptionValues): NodeTlsConfig | null {
  const certFile = values["node-cert"];
  if (certFile === "" && values["node-ca-cert"] === "") return null;
  return Object.freeze({
    certFile,
    keyFile: values["node-key"],
    caCertFile: values["node-ca-cert"] || null,
    noVerify: values["node-no-verify"],
    verifyClient: values["node-verify-client"],
    verifyServerName: values["node-verify-server-name"] || null,
    verifyCommonName: values["node-verify-common-name"] || null,
  });
}

function discovery(values: OptionValues): DiscoveryConfig | null {
  const mode = discoveryModes.find((name) => name === values["disco-mode"]);
  if (mode === undefined) return null;
  return Object.freeze({ mode, key: values["disco-key"], settings: values["disco-config"] });
}

function otlp(values: OptionValues): OtlpConfig | null {
  const endpoint = values["otlp-endpoint"];
  if (endpoint === "") return null;
  const tls = Object.freeze({
    caCertFile: values["otlp-ca-cert"] || null,
    certFile: values["otlp-cert"] || null,
    keyFile: values["otlp-key"] || null,
    noVerify: values["otlp-no-verify"],
  });
  return Object.freeze({
    endpoint,
    intervalMs: toMs(values["otlp-metrics-interval"]),
    tls: values["otlp-insecure"] ? null : tls,
  });
}
