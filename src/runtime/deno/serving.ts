/** The entry point of a serving thread. As part of `worker.ts` it would cost a small node 8 MB. */
import { servingWorker } from "../../core/server/serving/mod.ts";
import { clock, entropy, files, timers } from "../shared/mod.ts";
import { serveHttp } from "./http-server.ts";
import { runInScope } from "./workers.ts";

runInScope(servingWorker({ clock, timers, entropy, files, serveHttp }));
