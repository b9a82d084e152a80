import v8 from "node:v8";
import vm from "node:vm";
import { collectorOfV8, collectWith } from "../shared/mod.ts";

collectWith(collectorOfV8(v8, vm));
