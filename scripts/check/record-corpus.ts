/**
 * Records the answers of a release to the corpus (`test/releases/corpus`), or to some of its parts.
 * `node scripts/check/record-corpus.ts PACKAGE [PART…]`, where PACKAGE is the folder `dist/npm` that the release has built.
 */
import { join, resolve } from "node:path";
import { writeAnswers } from "../../test/releases/corpus/answers.ts";
import { answersOf, partNames } from "../../test/releases/corpus/parts.ts";

const [folder, ...chosen] = process.argv.slice(2);
if (folder === undefined) throw new Error("usage: node scripts/check/record-corpus.ts PACKAGE [PART…]");
const packageFolder = resolve(folder);
const runtime = [process.execPath];
const subject = { packageFolder, runtime, program: [...runtime, join(packageFolder, "quolite.js")] };
for (const part of chosen.length > 0 ? chosen : partNames) {
  const answers = await answersOf(part, subject);
  writeAnswers(part, answers);
  console.log(`${part}: ${answers.length} answers`);
}
