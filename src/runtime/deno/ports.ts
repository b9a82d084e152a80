import process from "node:process";
import { fileURLToPath } from "node:url";
import { programNamed } from "../../core/ports/mod.ts";
import { createPorts, type Ports } from "../shared/ports.ts";
import { bindSocket, sockets } from "./sockets.ts";
import { streamWriter } from "./stream-writer.ts";
import { threadsOf } from "./workers.ts";

const isCheckout = import.meta.url.endsWith(".ts");
// An application's own worker has no main module, and a main module may come from the network.
const hasScript = !Deno.build.standalone && Deno.mainModule?.startsWith("file:");

export const ports: Ports = createPorts({
  moduleUrl: import.meta.url,
  process: {
    runtime: `deno ${Deno.version.deno}`,
    runtimeBytes: 64 * 1024 * 1024,
    executable: hasScript ? fileURLToPath(Deno.mainModule) : Deno.execPath(),
    // `execPath` resolves a link such as `rqlite`.
    ...(Deno.build.standalone && { program: programNamed(process.argv0) }),
    commandLine: Deno.args,
    // Deno panics if it starts a thread while no descriptor is free.
    mayLackFiles: true,
    bindSocket,
    streamWriter,
    wasmFile: () =>
      isCheckout
        ? new URL(import.meta.resolve("@sqlite.org/sqlite-wasm/sqlite3.wasm"))
        : new URL("../quolite.wasm", import.meta.url),
  },
  sockets,
  threadsOf,
  loadHttpServer: () => import("./http-server.ts"),
});
