import type { WorkerScope } from "../../core/ports/mod.ts";
import { prepareWorker, runWorker } from "../../core/storage/programs/mod.ts";
import { clock, timers } from "./clock.ts";
import { entropy } from "./entropy.ts";
import { files } from "./files.ts";
import { collectGarbage } from "./garbage.ts";
import { runInScope } from "./worker-scope.ts";

const ports = { clock, entropy, files, collectGarbage };

async function serve(scope: WorkerScope): Promise<void> {
  const { importServingProgram } = await import("../../core/server/serving/mod.ts");
  const [{ runServing }, { serveHttp }] = await Promise.all([importServingProgram(), import("./http-server.ts")]);
  runServing(scope, { ...ports, timers, serveHttp });
}

runInScope({
  prepare: prepareWorker,
  run: (scope) => (scope.role === "serving" ? serve(scope) : runWorker(scope, ports)),
});
