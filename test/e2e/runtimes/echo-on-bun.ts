import { runInScope } from "../../../src/runtime/bun/workers.ts";
import { echo } from "./echo-program.ts";

runInScope({ prepare: () => undefined, run: echo });
