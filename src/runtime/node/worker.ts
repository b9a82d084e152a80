import { prepareWorker, runWorker } from "../../core/storage/workers/mod.ts";
import { clock } from "./clock.ts";
import { entropy } from "./entropy.ts";
import { files } from "./files.ts";
import "./garbage.ts";
import { runInScope } from "./worker-scope.ts";

runInScope({ prepare: prepareWorker, run: (scope) => runWorker(scope, { clock, entropy, files }) });
