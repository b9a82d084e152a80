import process from "node:process";
import wasmFile from "@sqlite.org/sqlite-wasm/sqlite3.wasm" with { type: "file" };
import { programNamed } from "../../core/ports/mod.ts";
import { createPorts, type Ports } from "../shared/ports.ts";
import { isAheadOfTime, isCompiled } from "./executable.ts";
import { files } from "./files.ts";
import { tcp } from "./net.ts";
import { streamWriter } from "./stream-writer.ts";
import { collect, threadsOf } from "./workers.ts";

export const ports: Ports = createPorts({
  moduleUrl: import.meta.url,
  process: {
    runtime: `bun v${Bun.version}`,
    runtimeBytes: 0,
    executable: isCompiled ? process.execPath : (process.argv[1] ?? Bun.main),
    ...(isCompiled && { program: programNamed(process.argv0) }),
    ...(isAheadOfTime && { interpretsExtensions: true }),
    streamWriter,
    wasmFile: () => wasmFile,
  },
  sockets: { tcp },
  files,
  collect,
  threadsOf,
  loadHttpServer: () => import("./http-server.ts"),
});
