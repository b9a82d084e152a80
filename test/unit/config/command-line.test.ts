import { describe, expect, test } from "vitest";
import { nodeId, planMemory } from "../../../src/core/base/mod.ts";
import { type CommandLine, type Config, type HostEnvironment, parseCommandLine } from "../../../src/core/config/mod.ts";
import { optionNames, optionTable } from "../../../src/core/config/option-table.ts";
import type { Program } from "../../../src/core/ports/mod.ts";

const environment: HostEnvironment = {
  version: "v10.3.0",
  commit: "abc123",
  compiler: "none",
  os: "linux",
  arch: "amd64",
  runtime: "node v24.21.0",
  cpus: 4,
  memoryBytes: 2 ** 33,
  runtimeBytes: 0,
  sqliteVersion: "3.54.1",
  resolvePath: (path) => `/home/${path.replace(/^\.\//, "")}`,
  exists: (path) => path === "there",
};

const parse = (line: string, program: Program = "rqlited"): CommandLine =>
  parseCommandLine(line === "" ? [] : line.split(" "), program, environment);

function configOf(line: string, program: Program = "rqlited"): Config {
  const parsed = parse(line, program);
  if (parsed.type !== "run") throw new Error(`it ends: ${JSON.stringify(parsed)}`);
  return parsed.config;
}

function exitOf(line: string, program: Program = "rqlited"): Extract<CommandLine, { type: "exit" }> {
  const parsed = parse(line, program);
  if (parsed.type !== "exit") throw new Error(`${line} was accepted`);
  return parsed;
}

test("every size flag accepts a unit such as MiB", () => {
  const sizes = optionNames.filter((name) => optionTable[name].placeholder === "BYTES");
  expect(sizes).toHaveLength(11);
  for (const name of sizes) expect(optionTable[name].parse("512MiB")).toEqual({ ok: true, value: 2n ** 29n });
  expect(configOf("-memory-max 512MiB data").processBytesMax).toBe(2 ** 29);
});

/** Returns the message of a `fatal: …` with exit code 1. Fails the test for anything else. */
function fatalOf(line: string): string {
  const { code, error, logged } = exitOf(line);
  expect({ code, logged }).toEqual({ code: 1, logged: false });
  expect(error).toMatch(/^fatal: .*\n$/);
  return error.slice("fatal: ".length, -1);
}

describe("the data directory argument", () => {
  test("rqlited requires a data directory argument", () => {
    expect(exitOf("")).toEqual({
      type: "exit",
      code: 1,
      error: "failed to parse command-line flags: missing required argument: DataPath",
      logged: true,
    });
    expect(fatalOf("-fk")).toBe("data directory path is required");
  });
  test("quolite defaults to the data directory quolite-data", () => {
    expect(configOf("", "quolite").dataDir).toBe("/home/quolite-data");
    expect(configOf("-fk", "quolite").dataDir).toBe("/home/quolite-data");
    expect(configOf("d", "quolite").dataDir).toBe("/home/d");
  });
  test("the data directory argument is trimmed, and may not be blank", () => {
    expect(parseCommandLine(["  d "], "quolite", environment)).toMatchObject({ config: { dataDir: "/home/d" } });
    expect(parseCommandLine(["  "], "quolite", environment)).toMatchObject({
      error: "fatal: data directory path is required\n",
    });
  });
  test("quolite's errors for common command-line mistakes suggest a fix", () => {
    expect(exitOf("D -fk", "quolite").error).toMatch(/ are not accepted \(\[-fk\]\); write the flags before D\n$/);
    expect(exitOf("--port 80", "quolite").error).toMatch(/not defined: -port; the port is a part of -http-addr /);
    expect(exitOf("D E", "quolite").error).toMatch(/; quolite help lists the commands\n$/);
    expect(exitOf("-http-addr=4001", "quolite").error).toMatch(
      / not valid: write HOST:PORT, such as localhost:4001\n$/,
    );
  });
  test.each(["D -cdc-config https://hooks.example/secret", "-join=http://ada:secret@r:1 D"])(
    "the error for %s repeats no secret",
    (line) => expect(parse(line)).toMatchObject({ error: expect.stringMatching(/^(?!.*secret).*…/s) }),
  );

  test("arguments after the data directory are rejected", () => {
    expect(exitOf("D X Y")).toEqual({
      type: "exit",
      code: 1,
      error: "arguments after data directory (D) are not accepted ([X Y])\n",
      logged: false,
    });
    expect(exitOf("D -fk").error).toContain("([-fk])");
  });
});

describe("Go-style flag parsing", () => {
  test.each([
    ["-node-id=a D", "a"],
    ["--node-id=a D", "a"],
    ["-node-id a D", "a"],
    ["--node-id a D", "a"],
    ["-node-id a -node-id b D", "b"],
    ["-node-id -fk D", "-fk"],
    ["-node-id -- D", "--"],
    ["-node-id=a=b D", "a=b"],
  ])('the command line "%s" sets the node ID to "%s"', (line, expected) => {
    expect(configOf(line).nodeId).toBe(expected);
  });
  test.each([
    ["-fk D", true, "D"],
    ["-fk=true D", true, "D"],
    ["-fk=F D", false, "D"],
    ["-fk -fk=0 D", false, "D"],
    ["-fk false", true, "false"],
    ["-fk -- -D", true, "-D"],
    ["-fk -", true, "-"],
    ["-", false, "-"],
    ["-- D", false, "D"],
  ])('the command line "%s" sets -fk to %s and the data directory to "%s"', (line, foreignKeys, dir) => {
    expect(configOf(line)).toMatchObject({ foreignKeys, dataDir: `/home/${dir}` });
  });
  test.each([
    ["-bogus D", "flag provided but not defined: -bogus"],
    ["--bogus=1 D", "flag provided but not defined: -bogus"],
    ["-on-disk-path=/x D", "flag provided but not defined: -on-disk-path"],
    ["-raft-timeout=1s D", "flag provided but not defined: -raft-timeout"],
    ["-toString D", "flag provided but not defined: -toString"],
    ["-=x D", "bad flag syntax: -=x"],
    ["--=x D", "bad flag syntax: --=x"],
    ["---x D", "bad flag syntax: ---x"],
    ["-http-addr", "flag needs an argument: -http-addr"],
    ["-fk=maybe D", 'invalid boolean value "maybe" for -fk: parse error'],
    ["-fk= D", 'invalid boolean value "" for -fk: parse error'],
    ["-raft-snap abc D", 'invalid value "abc" for flag -raft-snap: parse error'],
    ["-raft-snap -1 D", 'invalid value "-1" for flag -raft-snap: parse error'],
    [
      "-raft-snap 18446744073709551616 D",
      'invalid value "18446744073709551616" for flag -raft-snap: value out of range',
    ],
    [
      "-join-attempts 9223372036854775808 D",
      'invalid value "9223372036854775808" for flag -join-attempts: value out of range',
    ],
    ["-raft-snap-int 10 D", 'invalid value "10" for flag -raft-snap-int: parse error'],
    ["-fk -bogus -fk=maybe D", "flag provided but not defined: -bogus"],
    ["-bogus -h", "flag provided but not defined: -bogus"],
    ["-http-adr x D", "flag provided but not defined: -http-adr, did you mean -http-addr?"],
  ])('the command line "%s" prints a one-line error and exits with 2', (line, message) => {
    const { code, error, logged } = exitOf(line);
    expect({ code, logged }).toEqual({ code: 2, logged: false });
    expect(error).toBe(`${message} (rqlited -h lists all flags)\n`);
  });
});

describe("help", () => {
  test.each(["-h", "-help", "--help", "-fk --h", "-h=x -bogus", "-h D E F"])(
    'the command line "%s" prints the usage and exits with 0',
    (line) => {
      const { code, error } = exitOf(line);
      expect(code).toBe(0);
      expect(error).toContain("Usage: rqlited [flags] DIR\n");
    },
  );
  test("the help lists every flag once, beginning with the common ones", () => {
    const listed = [...exitOf("-h", "quolite").error.matchAll(/^ {2}-([a-z-]+)/gm)].map(([, name]) => name);
    expect(listed.slice(0, 4)).toEqual(["node-id", "http-addr", "raft-addr", "join"]);
    expect(listed.sort()).toEqual(Object.keys(optionTable).sort());
    expect(listed).toHaveLength(122);
  });
  test("the help shows placeholders and defaults, in lines of at most 120 characters", () => {
    const { error } = exitOf("-h", "quolite");
    expect(error).toContain("Usage: quolite [flags] [DIR]\n");
    expect(error).toContain("  -http-addr HOST:PORT (default localhost:4001)\n        Address to serve HTTP on.\n");
    expect(error).toContain("  -raft-shutdown-stepdown (default true)\n");
    expect(error).toContain("  -auto-optimize-int DURATION (default 24h0m0s)\n");
    expect(error).toMatch(
      /\n\nHTTP:\n.*-http-body-max BYTES \(default 268435456\)\n.* 268435456 bytes are 256MiB\.\n/s,
    );
    expect(error.endsWith("\n")).toBe(true);
    expect(error.endsWith("\n\n")).toBe(false);
    for (const line of error.split("\n")) expect(line.length).toBeLessThanOrEqual(120);
  });
});

test("-version prints the version before flag values are validated", () => {
  const line = "v10.3.0 linux amd64 node-v24.21.0 sqlite3.54.1 (commit abc123, compiler none)\n";
  expect(exitOf("-version")).toEqual({ type: "exit", code: 0, error: `rqlited ${line}`, logged: false });
  expect(exitOf("-version", "quolite").error).toBe(`quolite ${line}`);
  expect(exitOf("-version -raft-reap-node-timeout=0 -join=x D E").error).toBe(`rqlited ${line}`);
  expect(exitOf("-version -bogus").code).toBe(2);
});

describe("reap timeouts must be greater than 0", () => {
  test.each([
    ["-raft-reap-node-timeout=0 D E", "-raft-reap-node-timeout must be greater than 0"],
    ["-raft-reap-node-timeout=-1s D", "-raft-reap-node-timeout must be greater than 0"],
    ["-raft-reap-read-only-node-timeout=0s D", "-raft-reap-read-only-node-timeout must be greater than 0"],
  ])('the command line "%s" is rejected with "%s"', (line, message) => {
    expect(fatalOf(line)).toBe(message);
  });
});

/** Command lines and their errors. Each breaks the rule of its error and some later ones. */
describe("flag validation reports the first broken rule", () => {
  const node = "-http-addr=h:1 -raft-addr=r:2";
  test.each([
    ["-extensions-path=there,missing -http-cert=c D", "extension path does not exist: missing"],
    ["-http-cert=c -node-key=k D", "either both -http-cert and -http-key must be set, or neither"],
    ["-http-key=k D", "either both -http-cert and -http-key must be set, or neither"],
    ["-node-cert=c -http-verify-common-name=n D", "either both -node-cert and -node-key must be set, or neither"],
    [
      "-http-verify-common-name=n -node-verify-common-name=n D",
      "-http-verify-common-name requires -http-verify-client",
    ],
    ["-node-verify-common-name=n -http-addr=a -raft-addr=a D", "-node-verify-common-name requires -node-verify-client"],
    ["-http-addr=http://a -raft-addr=http://a D", "HTTP and Raft addresses must differ"],
    ["-http-addr=http://a:1 D", "HTTP options should not include protocol (http:// or https://)"],
    ["-http-addr=httpd:4001 D", "HTTP options should not include protocol (http:// or https://)"],
    ["-http-adv-addr=HTTPS://x D", "HTTP options should not include protocol (http:// or https://)"],
    ["-http-addr=a -http-adv-addr=b D", "HTTP bind address not valid"],
    ["-http-adv-addr=b -raft-addr=c D", "HTTP advertised HTTP address not valid"],
    [
      "-http-addr=0.0.0.0:4001 -raft-addr=c D",
      "advertised HTTP address is not routable (0.0.0.0), specify it via -http-addr or -http-adv-addr",
    ],
    [
      "-http-addr=:4001 -http-adv-addr=[::]:4001 D",
      "advertised HTTP address is not routable (::), specify it via -http-addr or -http-adv-addr",
    ],
    ["-raft-addr=c -raft-adv-addr=d D", "raft bind address not valid"],
    ["-raft-addr=c:x -raft-adv-addr=d D", "raft bind port not valid"],
    ["-raft-addr=c: D", "raft bind port not valid"],
    ["-raft-adv-addr=d D", "raft advertised address not valid"],
    [
      "-raft-addr=0.0.0.0:4002 D",
      "advertised Raft address is not routable (0.0.0.0), specify it via -raft-addr or -raft-adv-addr",
    ],
    ["-raft-adv-addr=d:x D", "raft advertised port is not valid"],
    [
      "-raft-adv-addr=localhost:4001 -raft-non-voter -bootstrap-expect=3 D",
      "advertised HTTP and Raft addresses must differ",
    ],
    ["-bootstrap-expect=3 -raft-non-voter -join=x D", "bootstrapping only applicable to voting nodes"],
    ["-join=r:1,x -auto-restore=f D", "x is an invalid join address"],
    ["-join=r:1,x -restore-from=u D", "x is an invalid join address"],
    ["-restore-from=u -auto-restore=f D", "-restore-from and -auto-restore cannot be used together"],
    ["-backup-recipients=f D", "-backup-recipients needs -replicate or -auto-backup"],
    ["-backup-identity=f D", "-backup-identity needs -restore-from, -auto-restore or -replicate"],
    ["-backup-recipients= D", "-backup-recipients must be the path of a file, but is empty"],
    ["-backup-identity=AGE-SECRET-KEY-1A D", "-backup-identity must be the path of a file, not a key"],
    ["-restore-at=t D", "-restore-at needs -restore-from"],
    ["-replicate-interval=5s D", "-replicate-interval needs -replicate"],
    ["-replicate-stop-timeout=5s D", "-replicate-stop-timeout needs -replicate"],
    ["-replicate=file:///r -replicate-stop-timeout=-1s D", "-replicate-stop-timeout must not be negative"],
    ["-replicate-takeover D", "-replicate-takeover needs -replicate"],
    ["-join=r:1,x D", "x is an invalid join address"],
    [
      "-raft-non-voter -raft-outbound-only D",
      "-raft-outbound-only has been removed: make the device a guest, and remove its member (docs/reference/versions.md#from-an-outbound-only-member-to-a-guest)",
    ],
    ["-join=r:1, D", " is an invalid join address"],
    [`${node} -join=r:2 -auto-restore=f D`, "node cannot join with itself unless bootstrapping"],
    [`${node} -raft-adv-addr=p:3 -join=p:3 D`, "node cannot join with itself unless bootstrapping"],
    ["-join=r:1 -disco-mode=x D", "disco mode cannot be used when also explicitly joining a cluster"],
    ["-cdc-config=c -raft-non-voter -otlp-cert=c D", "CDC cannot be enabled on non-voting nodes"],
    ["-otlp-cert=c -otlp-insecure D", "either both -otlp-cert and -otlp-key must be set, or neither"],
    ["-otlp-ca-cert=c -disco-mode=x D", "OTLP options require -otlp-endpoint"],
    ["-otlp-endpoint=http://a:1 -otlp-interval=0 D", "-otlp-endpoint must not include a protocol scheme"],
    ["-otlp-endpoint=a -otlp-interval=0 D", "-otlp-endpoint is not a valid address"],
    [
      "-otlp-endpoint=a:1 -otlp-interval=0 -otlp-insecure -otlp-no-verify D",
      "-otlp-metrics-interval must be greater than zero",
    ],
    [
      "-otlp-endpoint=a:1 -otlp-insecure -otlp-no-verify D",
      "-otlp-insecure cannot be used with other OTLP TLS options",
    ],
    ["-disco-mode=consul-kv -bootstrap-expect=3 D", "bootstrapping not applicable when using consul-kv"],
    ["-disco-mode=etcd-kv -bootstrap-expect=3 D", "bootstrapping not applicable when using etcd-kv"],
    ["-disco-mode=dns D", "bootstrap-expect value required when using dns with a voting node"],
    ["-disco-mode=dns-srv D", "bootstrap-expect value required when using dns-srv with a voting node"],
    ["-disco-mode=DNS D", "disco mode must be one of consul-kv, etcd-kv, dns, or dns-srv"],
    ["-http-body-max=1 -join=r:1 D", "-http-body-max must be between 1024 and 1073741824"],
    [
      "-extensions=text,vec D",
      '-extensions has no pack "vec": there are builtin, crypto, regexp, stats, text, uuid, vector',
    ],
    ["-readers=65 D", "-readers must be at most 64"],
    ["-http-allow-origin=\u2603 D", "-http-allow-origin must be printable ASCII"],
    ["-http-adv-addr=h\n:1 D", "-http-adv-addr must be printable ASCII"],
  ])('the command line %j is rejected with "%s"', (line, message) => {
    expect(fatalOf(line)).toBe(message);
  });
});

describe("Raft timeouts", () => {
  test.each([
    ["-raft-heartbeat-timeout=4ms D", "HeartbeatTimeout is too low"],
    ["-raft-heartbeat-timeout=-1s D", "HeartbeatTimeout is too low"],
    ["-raft-election-timeout=1ms D", "ElectionTimeout is too low"],
    ["-raft-commit-timeout=999us D", "CommitTimeout is too low"],
    ["-raft-snap-int=1ms D", "SnapshotInterval is too low"],
    ["-raft-leader-lease-timeout=1ms D", "LeaderLeaseTimeout is too low"],
    ["-raft-heartbeat-timeout=300ms D", "LeaderLeaseTimeout (500ms) cannot be larger than heartbeat timeout (300ms)"],
    ["-raft-heartbeat-timeout=2s D", "ElectionTimeout (1s) must be equal or greater than Heartbeat Timeout (2s)"],
  ])('the invalid Raft timing "%s" is rejected with "%s"', (line, message) => {
    expect(exitOf(line)).toEqual({
      type: "exit",
      code: 1,
      error: `failed to open store: creating the raft system failed: ${message}`,
      logged: true,
    });
  });
  test("a Raft timeout of 0 selects the default", () => {
    const zeros =
      "-raft-heartbeat-timeout=0 -raft-election-timeout=0 -raft-leader-lease-timeout=0 -raft-commit-timeout=0 D";
    expect(configOf(zeros)).toEqual(configOf("D"));
  });
});

describe("rqlite's flags", () => {
  test.each(optionNames.filter((name) => optionTable[name].withoutEffect !== undefined))(
    "the flag -%s changes nothing, and the node says why",
    (name) => {
      const notices = [`-${name} has no effect: ${optionTable[name].withoutEffect}`];
      expect(configOf(`-${name}=7 D`)).toEqual({ ...configOf("D"), notices });
    },
  );
  test("an interval of 0 is accepted for -auto-optimize-int and -auto-vacuum-int", () => {
    expect(parse("-auto-optimize-int=0 -auto-vacuum-int=0 D").type).toBe("run");
  });
  test("the interval of OTLP has two names, of which only one can be given", () => {
    for (const name of ["otlp-metrics-interval", "otlp-interval"])
      expect(configOf(`-otlp-endpoint=a:1 -${name}=7s D`).otlp?.intervalMs).toBe(7000);
    expect(fatalOf("-otlp-metrics-interval=1s -otlp-interval=2s D")).toMatch(/give only one of them/);
  });
});

describe("the settings", () => {
  test("a node without flags gets the default settings", () => {
    const localhost = (port: number) => ({ text: `localhost:${port}`, host: "localhost", port });
    expect(configOf("D")).toEqual({
      dataDir: "/home/D",
      nodeId: nodeId("localhost:4002"),
      httpAddress: localhost(4001),
      httpAdvertised: localhost(4001),
      httpTls: null,
      httpAllowOrigin: null,
      httpDatabaseDomain: null,
      httpBodyBytesMax: 268_435_456,
      httpHeaderBytesMax: 65_536,
      httpConnectionsMax: 16_384,
      httpThreads: 0,
      httpRequestTimeoutMs: 60_000,
      httpIdleTimeoutMs: 0,
      statementBounds: { sqlBytesMax: 268_435_456, resultBytesMax: 67_108_864, parseBytesMax: 2 ** 31 - 2 ** 24 },
      sqlMemoryBytesMax: 536_870_912,
      raftAddress: localhost(4002),
      raftAdvertised: localhost(4002),
      raftLogLevel: "WARN",
      heartbeatTimeoutMs: 1000,
      electionTimeoutMs: 1000,
      leaderLeaseTimeoutMs: 500,
      commitTimeoutMs: 50,
      applyTimeoutMs: 10_000,
      shutdownStepdown: true,
      authFile: null,
      authTokenKeyFile: null,
      clusterKeyFile: null,
      isKeyWaived: false,
      authJwks: null,
      authIssuer: null,
      authAudience: null,
      joinAs: null,
      join: [],
      joinAttempts: 5,
      joinIntervalMs: 3000,
      discovery: null,
      bootstrapExpect: 0,
      bootstrapExpectTimeoutMs: 120_000,
      connectTimeoutMs: 30_000,
      voter: true,
      hub: null,
      nodeTls: null,
      compressSnapshots: false,
      removeShutdown: false,
      clusterRemoveShutdown: false,
      reapTimeoutMs: 0,
      reapReadOnlyTimeoutMs: 0,
      logSegmentBytes: null,
      checkpointEntries: 8192,
      checkpointLogBytes: 4_194_304,
      changeBytesMax: 268_435_456,
      unsentChangeBytesMax: 8_589_934_592,
      checkpointIntervalMs: 10_000,
      autoVacuumIntervalMs: 0,
      autoOptimizeIntervalMs: 86_400_000,
      autoBackupFile: null,
      autoRestoreFile: null,
      webhook: null,
      replicate: null,
      restoreFrom: null,
      backupRecipientsFile: null,
      backupIdentityFiles: [],
      systemBytesMax: 2 ** 33,
      processBytesMax: 2 ** 33,
      memoryBytesMax: 2 ** 33,
      memoryPlan: planMemory(2 ** 33),
      foreignKeys: false,
      isForeignKeysSet: false,
      extensions: [],
      extensionPaths: [],
      readers: 3,
      readOnlyConnectionsMax: 256,
      writeQueueCapacity: 1024,
      writeQueueBatchSize: 128,
      writeQueueTimeoutMs: 50,
      writeQueueTransaction: false,
      transactions: {
        isParallel: false,
        isImmediate: false,
        openMax: 256,
        waitMsMax: 8_000,
        lockMsMax: 5_000,
        idleMsMax: 10_000,
        ageMsMax: 300_000,
      },
      requestKeysKeepMs: 86_400_000,
      slowQueryMs: 0,
      dbTimeoutMs: 0,
      httpLog: false,
      servesProfiles: false,
      notices: [],
      queryLog: null,
      otlp: null,
      cpuProfileFile: null,
      heapProfileFile: null,
    } satisfies Config);
  });
});

describe("addresses and derived settings", () => {
  test("the parsed configuration is frozen, including nested objects", () => {
    const config = configOf("D");
    expect(Object.isFrozen(config)).toBe(true);
    expect(Object.isFrozen(config.httpAddress)).toBe(true);
  });
  test("bind and advertised addresses are parsed, and the node ID defaults to the advertised Raft address", () => {
    expect(configOf("-http-addr=0.0.0.0:80 -http-adv-addr=web:80 -raft-addr=:81 -raft-adv-addr=me:81 D")).toMatchObject(
      {
        nodeId: "me:81",
        httpAddress: { host: "0.0.0.0", port: 80 },
        httpAdvertised: { text: "web:80" },
        raftAddress: { host: "", port: 81 },
        raftAdvertised: { text: "me:81" },
      },
    );
    expect(configOf("-http-addr=h:99999 D").httpAddress.port).toBeNull();
    expect(configOf("-http-addr=h: D").httpAddress.port).toBe(0);
  });
  test.each([
    ["-readers=7 D", { readers: 7 }],
    ["-extensions=uuid,crypto,uuid D", { extensions: ["crypto", "uuid"] }],
    ["-extensions-path=there, D", { extensionPaths: ["there"] }],
    ["-extensions=builtin D", { extensions: ["crypto", "regexp", "stats", "text", "uuid", "vector"] }],
    ["-raft-log-level=debug D", { raftLogLevel: "DEBUG" }],
    ["-raft-log-level=loud D", { raftLogLevel: "INFO" }],
    ["-raft-snap=0 D", { checkpointEntries: 8192 }],
    ["-raft-snap=0x10 -raft-snap-wal-size=0 D", { checkpointEntries: 16, checkpointLogBytes: 0 }],
    ["-raft-snap-int=0 D", { checkpointIntervalMs: 120_000, checkpointLogBytes: 0 }],
    ["-raft-commit-timeout=1.5ms D", { commitTimeoutMs: 1.5 }],
    ["-http-allow-origin=https://a D", { httpAllowOrigin: "https://a" }],
    ["-db-max-ro-conns=-1 D", { readOnlyConnectionsMax: 0 }],
    [
      "-raft-cluster-remove-shutdown -raft-remove-shutdown -raft-shutdown-stepdown=false D",
      { clusterRemoveShutdown: true, removeShutdown: true, shutdownStepdown: false },
    ],
    ["-bootstrap-expect=3 -join=localhost:4002,b:1 D", { bootstrapExpect: 3, join: ["localhost:4002", "b:1"] }],
    ["-join-attempts=-1 -join-interval=-1s -raft-non-voter D", { joinAttempts: 0, joinIntervalMs: 0, voter: false }],
    [
      "-node-cert=c -node-key=k -node-ca-cert=a -node-verify-client -node-verify-common-name=n D",
      {
        nodeTls: {
          certFile: "c",
          keyFile: "k",
          caCertFile: "a",
          noVerify: false,
          verifyClient: true,
          verifyServerName: null,
          verifyCommonName: "n",
        },
      },
    ],
    ["-node-ca-cert=a D", { nodeTls: { certFile: "", caCertFile: "a" } }],
    ["-node-verify-client -node-no-verify D", { nodeTls: null }],
    ["-otlp-endpoint=a:1 -otlp-insecure D", { otlp: { endpoint: "a:1", intervalMs: 30_000, tls: null } }],
    ["-otlp-endpoint=a:1 -otlp-no-verify D", { otlp: { tls: { caCertFile: null, certFile: null, noVerify: true } } }],
  ])('the command line "%s" yields the settings %j', (line, expected) => {
    expect(configOf(line)).toMatchObject(expected);
  });
  test("a single-core machine gets one reader thread", () => {
    expect(parseCommandLine([], "quolite", { ...environment, cpus: 1 })).toMatchObject({ config: { readers: 1 } });
  });
});

test("machines with little memory get fewer reader threads, unless -readers is set", () => {
  const readersOf = (line: string, memoryBytes: number): number | null => {
    const parsed = parseCommandLine(line.split(" "), "quolite", { ...environment, cpus: 8, memoryBytes });
    return parsed.type === "run" ? parsed.config.readers : null;
  };
  expect([2 ** 27, 2 ** 29, 2 ** 31].map((memoryBytes) => readersOf("D", memoryBytes))).toEqual([1, 4, 7]);
  expect(readersOf("-readers 3 D", 2 ** 27)).toBe(3);
});

test.for([
  ["D", { cpus: 4 }, 0],
  ["D", { cpus: 64 }, 0],
  ["-http-threads -1 D", { cpus: 3 }, 0],
  ["-http-threads -1 D", { cpus: 4 }, 2],
  ["-http-threads -1 D", { cpus: 64 }, 8],
  ["-http-threads -1 D", { cpus: 64, memoryBytes: 2 ** 30 }, 2],
  ["-http-threads -1 D", { cpus: 64, memoryBytes: 2 ** 30 - 1 }, 0],
  ["-http-threads -1 -memory-max 536870912 D", { cpus: 64 }, 0],
  ["-http-threads -1 D", { cpus: 64, os: "darwin" }, 0],
  ["-http-threads 0 D", { cpus: 64 }, 0],
  ["-http-threads 3 D", { cpus: 1 }, 3],
] as const)('the command line "%s" on a machine with %j starts %i HTTP threads', ([line, machine, httpThreads]) => {
  const parsed = parseCommandLine(line.split(" "), "quolite", { ...environment, ...machine });
  expect(parsed).toMatchObject({ config: { httpThreads } });
});

describe("the node's memory", () => {
  const withMemory = (line: string, memoryBytes: number): readonly number[] => {
    const parsed = parseCommandLine(line.split(" "), "quolite", { ...environment, memoryBytes });
    if (parsed.type !== "run") throw new Error("it does not run");
    const { memoryBytesMax, httpBodyBytesMax, httpConnectionsMax, sqlMemoryBytesMax, statementBounds } = parsed.config;
    const bytes = [memoryBytesMax, httpBodyBytesMax, sqlMemoryBytesMax, statementBounds.resultBytesMax];
    return [httpConnectionsMax, ...bytes.map((one) => Math.round(one / 2 ** 20))];
  };
  test("the node's memory determines the default limits for connections, bodies, SQL memory and results", () => {
    expect(withMemory("D", 2 ** 31)).toEqual([16_384, 2048, 256, 512, 64]);
    expect(withMemory("D", 2 ** 27)).toEqual([1024, 128, 2, 4, 1]);
    expect(withMemory("D", 2 ** 26)).toEqual([1024, 64, 2, 4, 1]);
    expect(withMemory("-http-body-max 67108864 -http-conns-max 9 D", 2 ** 27)).toEqual([9, 128, 64, 4, 1]);
    expect(withMemory("-memory-max 268435456 D", 2 ** 33)).toEqual([1218, 256, 19, 38, 5]);
  });
  test("the node's memory budget is the process limit minus the runtime's own memory", () => {
    const parsed = parseCommandLine(["D"], "quolite", { ...environment, memoryBytes: 2 ** 28, runtimeBytes: 2 ** 27 });
    const expected = { processBytesMax: 2 ** 28, memoryBytesMax: 2 ** 27, httpConnectionsMax: 1024, readers: 1 };
    expect(parsed).toMatchObject({ config: expected });
  });
  test("the default request header limit drops to 16 KiB on a node with less than 256 MiB", () => {
    const headerMax = (line: string, memoryBytes: number): number | null => {
      const parsed = parseCommandLine(line.split(" "), "quolite", { ...environment, memoryBytes });
      return parsed.type === "run" ? parsed.config.httpHeaderBytesMax : null;
    };
    expect([2 ** 27, 2 ** 28].map((memoryBytes) => headerMax("D", memoryBytes))).toEqual([16_384, 65_536]);
    expect(headerMax("-http-header-max 65536 D", 2 ** 27)).toBe(65_536);
  });
  test("too small values of -memory-max and -raft-log-segment are rejected", () => {
    expect(fatalOf("-memory-max 1000 D")).toBe("-memory-max must be 0 or at least 67108864");
    expect(fatalOf("-raft-log-segment 1000 D")).toBe("-raft-log-segment must be 0 or between 1048576 and 1073741824");
  });
});
