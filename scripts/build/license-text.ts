/**
 * Writes the text of `/licenses` from the packages that are in the bundles. `node scripts/build/license-text.ts [--check]`
 * With `--check` it writes nothing, and fails if the text is stale.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { shippedPackages } from "./package-bundle.ts";
import type { ThirdParty } from "./third-party.ts";

const root = join(import.meta.dirname, "../..");
const target = "src/core/api/http/license-text.ts";

/** Returns the first notice in a licence. Apache's text has only a blank form for one. */
function copyrightOf({ text }: ThirdParty): string {
  const [notice = ""] =
    /^\W*Copyright (?:\(c\)|©|\d{4}|[A-Z][a-z]).*/im.exec(text?.replace(/^\W*copyright [a-z].*/gm, "") ?? "") ?? [];
  return notice.replace(/^\W+/, "").replace(/ *(?:[<(]?(?:https?:|[\w.+-]+@)\S+|All rights reserved).*/i, "");
}

const rows = (await shippedPackages()).map((one) =>
  `${one.name.padEnd(44)}${one.license.padEnd(13)} ${copyrightOf(one)}`.trim(),
);
const text = `quolite is under the MIT licence:

${readFileSync(join(root, "LICENSE"), "utf8")}
It contains SQLite, which is in the public domain, and the packages below. The file third-party-licenses.txt of the release has
the texts of their licences. An executable also contains its runtime, Bun or Deno, under the licences that its makers list.

${[...new Set(rows)].join("\n")}
`;
const source = `// Written by scripts/build/license-text.ts.
/** The text of \`/licenses\`. */
export const licenseText = \`${text.replace(/[`\\$]/g, "\\$&")}\`;
`;

if (!process.argv.includes("--check")) writeFileSync(join(root, target), source);
else if (readFileSync(join(root, target), "utf8") !== source) {
  console.log(`${target} is stale: node scripts/build/license-text.ts writes it anew`);
  process.exitCode = 1;
}
