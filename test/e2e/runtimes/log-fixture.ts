/** Logs numbered lines of two lengths, creates a file, and exits with 7: `log-fixture.ts RUNTIME COUNT FILE`. */
import { writeFileSync } from "node:fs";
import type { RuntimePorts } from "../../../src/core/ports/mod.ts";

const [runtime = "", count = "", file = ""] = process.argv.slice(2);
const { ports }: { ports: RuntimePorts } = await import(`../../../src/runtime/${runtime}/ports.ts`);
for (let at = 0; at < Number(count); at++) ports.process.writeLog(`${at} ${"ö".repeat(at % 50 === 0 ? 5000 : 500)}.\n`);
writeFileSync(file, "");
ports.process.exit(7);
