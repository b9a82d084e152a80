import { describeWaysInAndOut } from "./ways-in-and-out.ts";

describeWaysInAndOut(null, ["node", "bun", "deno"]);
