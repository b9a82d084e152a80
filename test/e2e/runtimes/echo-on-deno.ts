import { runInScope } from "../../../src/runtime/deno/workers.ts";
import { echo } from "./echo-program.ts";

runInScope({ prepare: () => undefined, run: echo });
