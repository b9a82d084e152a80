import process from "node:process";
import { collectorOfV8, collectWith } from "../shared/mod.ts";

// The modules are loaded late: `node:v8` brings all of Node's streams, which a user's program may not need.
collectWith(
  collectorOfV8(
    { setFlagsFromString: (flags) => process.getBuiltinModule("node:v8").setFlagsFromString(flags) },
    { runInNewContext: (code) => process.getBuiltinModule("node:vm").runInNewContext(code) },
  ),
);
