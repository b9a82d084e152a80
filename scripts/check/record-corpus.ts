/**
 * Records the answers of the last release to the corpus (`test/e2e/upgrade/corpus`), or to some of its parts.
 * `node scripts/check/record-corpus.ts PACKAGE [PART…]`, where PACKAGE is the directory `dist/npm` that the release has built.
 */
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { writeAnswers } from "../../test/e2e/upgrade/corpus/answers.ts";
import { answersOf, partNames } from "../../test/e2e/upgrade/corpus/parts.ts";
import { lastVersion } from "../../test/e2e/upgrade/releases.ts";

const [dir, ...chosen] = process.argv.slice(2);
if (dir === undefined) throw new Error("usage: node scripts/check/record-corpus.ts PACKAGE [PART…]");
const packageDir = resolve(dir);
const manifest = JSON.parse(readFileSync(join(packageDir, "package.json"), "utf8"));
if (manifest.version !== lastVersion) throw new Error(`expected the release ${lastVersion}, found ${manifest.version}`);
const runtime = [process.execPath];
const subject = { packageDir, runtime, program: [...runtime, join(packageDir, "quolite.js")] };
for (const part of chosen.length > 0 ? chosen : partNames) {
  const answers = await answersOf(part, subject);
  writeAnswers(part, answers);
  console.log(`${part}: ${answers.length} answers`);
}
