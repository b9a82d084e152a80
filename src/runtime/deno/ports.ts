import { Buffer } from "node:buffer";
import process from "node:process";
import type { RuntimePorts } from "../../core/ports/mod.ts";
import { createDns, createSftp, createVerifyEd25519 } from "../shared/mod.ts";
import { clock, timers } from "./clock.ts";
import { entropy } from "./entropy.ts";
import { files } from "./files.ts";
import "./garbage.ts";
import { peers } from "./peers.ts";
import { thisProcess } from "./process.ts";
import { profiler } from "./profiler.ts";
import { workers } from "./workers.ts";

export const ports: RuntimePorts = {
  clock,
  dns: createDns(() => import("node:dns/promises")),
  entropy,
  files,
  httpClient: {
    request: async (request, signal) => (await import("./http-client.ts")).httpClient.request(request, signal),
  },
  openTerminal: async (options) => (await import("./terminal.ts")).openTerminal(options),
  peers,
  process: thisProcess,
  profiler,
  serveHttp: async (app, options) => (await import("./http-server.ts")).serveHttp(app, options),
  sftp: createSftp({
    load: () => import("ssh2"),
    net: { connect: (options) => process.getBuiltinModule("node:net").connect(options) },
    Buffer,
    createHash: (name) => process.getBuiltinModule("node:crypto").createHash(name),
  }),
  timers,
  verifyEd25519: createVerifyEd25519(() => crypto.subtle),
  workers,
};
