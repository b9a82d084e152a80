/** Nodes embedded in an application: `node|bun|deno nodes-fixture.ts RUNTIME`; prints the verdicts and ends by itself. */
import { mkdtempSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { portsOf } from "../../support/packaged.ts";
import { nodesCases } from "./nodes-cases.ts";
import { judge } from "./verdicts.ts";

const [runtime = ""] = process.argv.slice(2);
const ports = await portsOf(runtime);
const tempDir = mkdtempSync(join(tmpdir(), "quolite-nodes-"));
const verdicts = await judge(nodesCases(ports, tempDir));
rmSync(tempDir, { recursive: true, force: true });
writeSync(1, `${JSON.stringify(verdicts)}\n`);
// Nodes that a failed case has left open would keep the process.
if (verdicts.some(({ error }) => error !== null)) process.exit(1);
