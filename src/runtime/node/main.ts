import "./compile-cache.ts";
import { completeProxyVariables } from "../shared/mod.ts";
import { restartIfSmall } from "./small-memory.ts";

restartIfSmall();
completeProxyVariables();
// Imported late, so that the first thread starts and SQLite compiles while the rest is loading.
const { ports } = await import("./ports.ts");
ports.workers.prepare();
(await import("./stream-writer.ts")).claimStandardStreams();
await (await import("../../core/cli/mod.ts")).runQuolite(ports);
