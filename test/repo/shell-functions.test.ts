/** A reader may land on any page of the manual, so each page defines the shell functions that it uses, or links to their definition. */
import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");
const pages = globSync(["README.md", "docs/**/*.md"], { cwd: root }).map((path) => ({
  path,
  text: readFileSync(join(root, path), "utf8"),
}));
const definitions = pages.flatMap(({ path, text }) =>
  (text.match(/^\w+(?=\(\) \{)/gm) ?? []).map((name) => ({ name, file: basename(path) })),
);
const names = definitions.map(({ name }) => name);

/** Returns the manual's functions that a page calls before it defines them, without a link to the page that does. */
function borrowedBy(page: string): readonly string[] {
  const snippets = page.match(/^```.*?^```$|`[^`]+`/gms) ?? [];
  const commands = snippets.filter((snippet) => /^(```sh\n|`[^`])/.test(snippet)).join("\n");
  const borrowed = definitions.filter(({ name, file }) => {
    const [beforeDefinition = ""] = commands.split(`\n${name}() {`);
    const call = new RegExp(`(^|[\`({;|&!]|\\b(if|then|else|while|until|do) ) *${name} `, "m");
    const link = new RegExp(`\`${name}\`]\\((\\.\\./)?${file}`);
    return call.test(beforeDefinition) && !link.test(page);
  });
  return borrowed.map(({ name }) => name);
}

test("no page leaves its reader to search for a shell function", () => {
  expect(pages.flatMap(({ path, text }) => borrowedBy(text).map((name) => `${path}: ${name}`))).toEqual([]);
});

test("each function is defined once", () => {
  expect(names).toEqual([...new Set(names)]);
});

test.each([
  ["```sh\nadmin URL\n```", ["admin"]],
  ["```sh\npid=$(admin URL)\nadmin() { curl; }\n```", ["admin"]],
  ["```sh\nuntil admin URL; do sleep 1; done\n```", ["admin"]],
  ["Run `admin URL`.", ["admin"]],
  ["Run `admin URL` with [`admin`](security.md).", ["admin"]],
  ["Run `admin URL` with [`admin`](clustering.md).", []],
  ["```sh\nadmin() { curl; }\nadmin URL\n```", []],
  ["The user `admin` runs `quolite key -admin FILE`.", []],
])("the page %j borrows %j", (page, expected) => {
  expect(borrowedBy(page)).toEqual(expected);
});
