import { shellAndLibrary } from "./shell-and-library.ts";
import { describeSizes } from "./sweep.ts";

describeSizes("acme", ["bun", "node", "deno"], shellAndLibrary);
