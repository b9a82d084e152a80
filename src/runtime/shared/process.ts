import { interfacesOf, type Process } from "../../core/ports/mod.ts";
import { withSqliteChecks } from "../../core/sql/wasm/mod.ts";
import { FolderLocks, type LockDatabase } from "./folder-locks.ts";
import { logWaitMsMax, StandardStream } from "./standard-stream.ts";

/** The calls of Node's modules that every runtime has. */
export interface ProcessCalls {
  readonly os: {
    totalmem(): number;
    networkInterfaces(): Parameters<typeof interfacesOf>[0];
  };
  readonly path: { resolve(path: string): string };
  readonly DatabaseSync: new (path: string) => LockDatabase;
  /** The global `process`. Its `cpuUsage` is in microseconds. */
  readonly own: {
    cpuUsage(): { readonly user: number; readonly system: number };
    getBuiltinModule(name: "node:tls"): { getCACertificates(type: "default" | "system"): readonly string[] };
    getBuiltinModule(name: "node:net"): { createServer(accept: (socket: { destroy(): unknown }) => void): NameServer };
  };
}

/** A server of `node:net` on a Unix socket. */
interface NameServer {
  listen(path: string, opened: () => void): unknown;
  on(event: "error", listener: (error: Error & { readonly code?: string }) => void): unknown;
  close(): unknown;
}

type CommonProcess = Pick<
  Process,
  | "machineMemoryBytes"
  | "resolvePath"
  | "lockFolder"
  | "lockName"
  | "writeOut"
  | "writeError"
  | "cpuMs"
  | "authorities"
  | "networkInterfaces"
>;

/** Writes to a standard stream. Returns the number of bytes written. */
type WriteBytes = (bytes: Uint8Array) => number;

/** Returns the members of `Process` that Node's modules provide on every runtime. */
export function commonProcess(
  { os, path, DatabaseSync, own }: ProcessCalls,
  writeOut: WriteBytes,
  writeError: WriteBytes,
): CommonProcess {
  const out = new StandardStream(writeOut);
  const error = new StandardStream(writeError, logWaitMsMax);
  const locks = new FolderLocks((file) => new DatabaseSync(file));
  return {
    machineMemoryBytes: os.totalmem(),
    resolvePath: (name) => path.resolve(name),
    lockFolder: (folder) => locks.take(folder),
    // An abstract socket needs no file, and ends with its process.
    lockName: (name) =>
      new Promise((resolve) => {
        const server = own.getBuiltinModule("node:net").createServer((socket) => socket.destroy());
        server.on("error", ({ code }) => resolve(code === "EADDRINUSE" ? null : () => undefined));
        server.listen(`\0${name}`, () => resolve(() => void server.close()));
      }),
    writeOut: (text) => out.say(text),
    writeError: (text) => void error.say(text),
    cpuMs() {
      const { user, system } = own.cpuUsage();
      return (user + system) / 1000;
    },
    async authorities() {
      // Loaded late, since few nodes need it.
      const { getCACertificates } = own.getBuiltinModule("node:tls");
      return [...new Set([...getCACertificates("default"), ...getCACertificates("system")])].join("\n");
    },
    networkInterfaces: () => interfacesOf(os.networkInterfaces()),
  };
}

/** Compiles SQLite in the background from now on. Returns a function that waits for it, and throws if it has failed. */
export function compileEarly(read: () => Uint8Array<ArrayBuffer>): () => Promise<WebAssembly.Module> {
  const compile = async (): Promise<WebAssembly.Module> => WebAssembly.compile(withSqliteChecks(read()));
  const wasm = compile();
  // Its user gets the failure.
  wasm.catch(() => undefined);
  return () => wasm;
}
