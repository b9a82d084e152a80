import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { createOpen, type Open } from "../../core/library/mod.ts";
import { portsInOneFile } from "../shared/ports.ts";
import { ports } from "./ports.ts";
import { threadsOf } from "./workers.ts";

export { sql } from "../../core/client/mod.ts";
export type * from "../../core/library/mod.ts";

/** False if an application has bundled the package, and left its other files behind. */
const hasFiles = import.meta.url.endsWith(".ts") || existsSync(new URL("./quolite.wasm", import.meta.url));
const usedPorts = hasFiles ? ports : portsInOneFile(ports, "node", threadsOf);

/** Opens a database in this process, or one whose nodes run elsewhere. */
export const open: Open = createOpen(usedPorts, { tmpdir, mkdtempSync, rmSync }, (url, options) => fetch(url, options));
