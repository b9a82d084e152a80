/**
 * The library inside a program: `node|bun|deno library-fixture.ts RUNTIME embedded|remote`; prints the verdicts and ends by itself.
 */
import { mkdtempSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { packaged, portsOf } from "../../support/packaged.ts";
import { libraryCases } from "./library-cases.ts";
import { liveCases } from "./live-cases.ts";
import { remoteCases, withNode } from "./remote-cases.ts";
import { judge } from "./verdicts.ts";

const [runtime = "", place] = process.argv.slice(2);
const [{ open }, ports] = await Promise.all([import(packaged(runtime, "library").href), portsOf(runtime)]);
const tempDir = mkdtempSync(join(tmpdir(), "quolite-library-"));
const casesOf = (used: typeof open) => ({ ...libraryCases(used, ports, tempDir), ...liveCases(used) });
const verdicts = await (place === "remote"
  ? withNode(open, {}, (url) => judge(remoteCases(open, url, casesOf)))
  : judge(casesOf(open)));
writeSync(1, `${JSON.stringify(verdicts)}\n`);
// On Windows this throws if a failed case has left a database open, so the verdicts come first.
rmSync(tempDir, { recursive: true, force: true });
// Databases that a failed case has left open would keep the process.
if (verdicts.some(({ error }) => error !== null)) process.exit(1);
