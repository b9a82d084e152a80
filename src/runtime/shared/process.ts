import { Buffer } from "node:buffer";
import fs from "node:fs";
import process from "node:process";
import { codeOf, withSlashes } from "../../core/base/mod.ts";
import { goName, interfacesOf, openFilesMax, type Process, programNamed } from "../../core/ports/mod.ts";
import { withSqliteChecks } from "../../core/sql/wasm/mod.ts";
import { sleep } from "./clock.ts";
import { files } from "./files.ts";
import { type BindSocket, createLocks } from "./locks.ts";
import { certificateExpiriesMs } from "./pem.ts";
import { processMemory } from "./thread-memory.ts";
import { threadUsage } from "./threads.ts";

/** What only the runtime knows about the process, and the members that it has to replace. */
export interface ProcessQuirks extends Partial<Process> {
  readonly runtime: string;
  readonly runtimeBytes: number;
  readonly executable: string;
  /** Returns the location of SQLite's WASM. */
  wasmFile(): string | URL;
  /** Replaces `node:net` for the sockets that lock names. */
  readonly bindSocket?: BindSocket;
}

/** The longest wait for the reader of the log, since a node must keep running without one. */
const logWaitMsMax = 1000;

const isWindows = process.platform === "win32";

export function createProcess({ wasmFile, bindSocket, ...quirks }: ProcessQuirks): Process {
  // Compiled right away, since the first thread needs it. `loadWasm` reports a failure.
  const wasm = (async () => WebAssembly.compile(withSqliteChecks(fs.readFileSync(wasmFile()))))();
  wasm.catch(() => undefined);
  const os = process.getBuiltinModule("node:os");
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
    resolvePath: (name) => withSlashes(process.getBuiltinModule("node:path").resolve(name), goName(process.platform)),
    ...createLocks(bindSocket),
    writeOut: (text) => writeAll(1, text, Number.POSITIVE_INFINITY),
    writeError: (text) => void writeAll(2, text, logWaitMsMax),
    hasErrorTerminal: () => process.getBuiltinModule("node:tty").isatty(2),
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
    exit: (code) => process.exit(code),
    ...quirks,
  };
}

/**
 * Writes synchronously to a standard stream, and returns false if its reader is gone. The rest of the string is dropped after any
 * other error, or if a pipe stays full for `waitMsMax`.
 */
function writeAll(descriptor: number, text: string, waitMsMax: number): boolean {
  if (isWindows && process.getBuiltinModule("node:tty").isatty(descriptor)) {
    // A console would read plain bytes in its own code page instead of UTF-8. The stream converts them, and writes at once.
    (descriptor === 1 ? process.stdout : process.stderr).write(text);
    return true;
  }
  let bytes = Buffer.from(text);
  let waitedMs = 0;
  while (bytes.length > 0) {
    try {
      bytes = bytes.subarray(fs.writeSync(descriptor, bytes));
    } catch (error) {
      const code = codeOf(error);
      // Windows may report a closed pipe as EOF.
      if (code !== "EAGAIN" || waitedMs >= waitMsMax) return code !== "EPIPE" && code !== "EOF";
      const pauseMs = waitedMs < 100 ? 1 : 10;
      sleep(pauseMs);
      waitedMs += pauseMs;
    }
  }
  return true;
}
