import { runInScope } from "../../../src/runtime/node/workers.ts";
import { echo } from "./echo-program.ts";

runInScope({ prepare: () => undefined, run: echo });
