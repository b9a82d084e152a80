import { completeProxyVariables } from "../shared/mod.ts";
import { continueWithJit } from "./jit-executable.ts";
import { restartWithLeanJsc } from "./small-memory.ts";

continueWithJit();
restartWithLeanJsc();
completeProxyVariables();
// Imported late, so that the first thread starts and SQLite compiles while the rest is loading.
const { ports } = await import("./ports.ts");
ports.workers.prepare();
(await import("./workers.ts")).endStartupLater();
await (await import("../../core/cli/mod.ts")).runQuolite(ports);
