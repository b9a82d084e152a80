import { Buffer } from "node:buffer";
import fs from "node:fs";
import process from "node:process";
import { done, failed, type Outcome, withSlashes } from "../../core/base/mod.ts";
import { goName, interfacesOf, openFilesMax, type Process, programNamed } from "../../core/ports/mod.ts";
import { withSqliteChecks } from "../../core/sql/wasm/mod.ts";
import { files } from "./files.ts";
import { type BindSocket, createLocks } from "./locks.ts";
import { certificateExpiriesMs } from "./pem.ts";
import { createStandardStreams, type StreamWriter } from "./standard-streams.ts";
import { processMemory } from "./thread-memory.ts";
import { threadUsage } from "./threads.ts";

/** What only the runtime knows about the process, and the members that it has to replace. */
export interface ProcessQuirks extends Partial<Process> {
  readonly runtime: string;
  readonly runtimeBytes: number;
  readonly executable: string;
  readonly streamWriter: StreamWriter;
  /** Returns the location of SQLite's WASM. */
  wasmFile(): string | URL;
  /** Replaces `node:net` for the sockets that lock names. */
  readonly bindSocket?: BindSocket;
}

const isWindows = process.platform === "win32";

function launch(program: string, args: readonly string[]): Promise<Outcome<null>> {
  const { spawn } = process.getBuiltinModule("node:child_process");
  // These variables may hold a token or the cluster key.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("QUOLITE_")));
  return new Promise((resolve) => {
    spawn(program, args, { env, detached: true, stdio: "ignore" })
      .once("spawn", () => resolve(done(null)))
      .once("error", ({ message }) => resolve(failed(message)))
      .unref();
  });
}

export function createProcess({
  wasmFile,
  bindSocket,
  streamWriter,
  exit = (code) => process.exit(code),
  ...quirks
}: ProcessQuirks): Process {
  // Compiled right away, since the first thread needs it. `loadWasm` reports a failure.
  const wasm = (async () => WebAssembly.compile(withSqliteChecks(fs.readFileSync(wasmFile()))))();
  wasm.catch(() => undefined);
  const os = process.getBuiltinModule("node:os");
  const { flush, ...streams } = createStandardStreams(streamWriter);
  return {
    commandLine: quirks.commandLine ?? process.argv.slice(2),
    program: programNamed(quirks.executable),
    pid: process.pid,
    ppid: process.ppid,
    hostname: os.hostname(),
    os: goName(process.platform),
    arch: goName(process.arch),
    cpus: os.availableParallelism(),
    machineMemoryBytes: os.totalmem(),
    ...(process.platform === "linux" && { openFilesMax: () => openFilesMax(files) }),
    env: (name) => process.env[name],
    launch,
    resolvePath: (name) => withSlashes(process.getBuiltinModule("node:path").resolve(name), goName(process.platform)),
    ...createLocks(bindSocket),
    ...streams,
    onUncaught(receive) {
      process.on("uncaughtException", receive);
      process.on("unhandledRejection", receive);
    },
    onSignal(receive) {
      for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => receive(signal));
      // Windows never sends SIGTERM. These two stand for Ctrl-Break and for closing the console window.
      if (isWindows) for (const signal of ["SIGBREAK", "SIGHUP"] as const) process.on(signal, () => receive("SIGTERM"));
    },
    cpuMs() {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1000;
    },
    memory: processMemory,
    threadUsage,
    certificateExpiriesMs,
    async authorities() {
      const { getCACertificates } = process.getBuiltinModule("node:tls");
      return [...new Set([...getCACertificates("default"), ...getCACertificates("system")])].join("\n");
    },
    networkInterfaces: () => interfacesOf(os.networkInterfaces()),
    nodeBuffer: (text) => Buffer.from(text),
    loadWasm: () => wasm,
    exit(code) {
      flush();
      return exit(code);
    },
    ...quirks,
  };
}
