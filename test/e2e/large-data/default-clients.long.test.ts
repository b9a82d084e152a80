import { shellAndLibrary } from "./shell-and-library.ts";
import { describeSizes } from "./sweep.ts";

describeSizes(null, ["node", "bun", "deno"], shellAndLibrary);
