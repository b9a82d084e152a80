/**
 * An application whose needless baseline makes the library warn: `warning-application.ts RUNTIME FILE`. It prints whether its standard error
 * still has the same flags, creates the file, and ends by itself.
 */
import { readFileSync, writeFileSync, writeSync } from "node:fs";

const [runtime = "", file = ""] = process.argv.slice(2);
const { open }: typeof import("../../../src/runtime/node/library.ts") = await import(
  `../../../src/runtime/${runtime}/library.ts`
);
const flags = (): string | undefined => /^flags:.*/m.exec(readFileSync("/proc/self/fdinfo/2", "utf8"))?.[0];

const db = await open({ memory: true });
const before = flags();
await db.migrate(["CREATE TABLE notes(text)"], { baseline: 1 });
await db.close();
writeSync(1, flags() === before ? "same flags" : "other flags");
writeFileSync(file, "");
