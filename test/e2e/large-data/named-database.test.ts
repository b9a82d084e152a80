import { describeWaysInAndOut } from "./ways-in-and-out.ts";

describeWaysInAndOut("acme", ["bun", "node", "deno"]);
