/** A reader may land on any page of the manual, so each page defines the shell functions that it uses. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");
const pages = globSync(["README.md", "docs/**/*.md"], { cwd: root }).map((path) => ({
  path,
  text: readFileSync(join(root, path), "utf8"),
}));
const definitions = new Set(pages.flatMap(({ text }) => text.match(/^\w+\(\) \{.*?[ \n]\}$/gms) ?? []));
const names = [...definitions].map((definition) => definition.slice(0, definition.indexOf("(")));

/** Returns the manual's functions that a page calls before it defines them, or that it links to. */
function borrowedBy(page: string): readonly string[] {
  const snippets = page.match(/^```.*?^```$|`[^`]+`/gms) ?? [];
  const commands = snippets.filter((snippet) => /^(```sh\n|`[^`])/.test(snippet)).join("\n");
  return names.filter((name) => {
    const [beforeDefinition = ""] = commands.split(`\n${name}() {`);
    const call = new RegExp(`(^|[\`({;|&!]|\\b(if|then|else|while|until|do) ) *${name} `, "m");
    return call.test(beforeDefinition) || page.includes(`\`${name}\`](`);
  });
}

test("no page needs a shell function from another page", () => {
  expect(pages.flatMap(({ path, text }) => borrowedBy(text).map((name) => `${path}: ${name}`))).toEqual([]);
});

test("pages that define the same function define it alike", () => {
  expect(names).toEqual([...new Set(names)]);
});

test.each([
  ["```sh\nadmin URL\n```", ["admin"]],
  ["```sh\npid=$(admin URL)\nadmin() { curl; }\n```", ["admin"]],
  ["```sh\nuntil admin URL; do sleep 1; done\n```", ["admin"]],
  ["Run `admin URL`.", ["admin"]],
  ["Replace `curl` with [`admin`](clustering.md).", ["admin"]],
  ["```sh\nadmin() { curl; }\nadmin URL\n```", []],
  ["The user `admin` runs `quolite key -admin FILE`.", []],
])("the page %j borrows %j", (page, expected) => {
  expect(borrowedBy(page)).toEqual(expected);
});
