/** The program of a serving thread. As a part of `worker.ts` it would cost a small node 8 MB. */
import { servingWorker } from "../../core/server/serving/mod.ts";
import { clock, timers } from "./clock.ts";
import { entropy } from "./entropy.ts";
import { files } from "./files.ts";
import { serveHttp } from "./http-server.ts";
import { runInScope } from "./worker-scope.ts";

runInScope(servingWorker({ clock, timers, entropy, files, serveHttp }));
