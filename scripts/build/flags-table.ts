/**
 * Writes docs/flags.md and the library's options from the option table. `node scripts/build/flags-table.ts [--check]`
 * `--check` writes nothing and fails if a file is out of date.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { type AnyOption, optionGroups } from "../../src/core/config/mod.ts";
import { optionName } from "../../src/core/library/mod.ts";

/** Returns the whole page. */
export function flagsPage(): string {
  const sections = Object.entries(optionGroups).map(
    ([title, options]) =>
      `## ${title}\n\n| Flag | Value | Default | What it does |\n|---|---|---|---|\n${rows(options)}`,
  );
  return `# Flags of quolite

\`quolite [flags] [DIR]\`: DIR is the node's data folder, \`./quolite-data\` by default. Under the name \`rqlited\` it is required.

- \`-name VALUE\`, \`-name=VALUE\` and \`--name VALUE\` are the same. If a flag is repeated, the last one counts.
- A flag without a value is turned on by its name and off by \`-name=false\`.
- Numbers: \`4096\`, \`0x1000\` or \`4_096\`. Durations: \`10s\`, \`1h30m\` or \`50ms\`.

Names, meanings and defaults are rqlite's, except for flags marked *ours*. A node refuses to start with a flag marked *not yet*.

This page is written by \`node scripts/build/flags-table.ts\` from \`src/core/config/option-table.ts\`.

${sections.join("\n")}`;
}

function rows(options: Readonly<Record<string, AnyOption>>): string {
  return Object.entries(options)
    .map(
      ([name, option]) => `| \`-${name}\` | ${valueCell(option)} | ${code(option.initialText)} | ${about(option)} |\n`,
    )
    .join("");
}

const valueCell = ({ placeholder }: AnyOption): string => (placeholder === null ? "" : code(placeholder));
const code = (text: string): string => (text === "" ? "" : `\`${text.replaceAll("|", "\\|")}\``);

function about({ sentence, missing, ours }: AnyOption): string {
  return `${ours ? "*Ours.* " : ""}${sentence}${missing === undefined ? "" : ` *Not yet: ${missing}.*`}`;
}

const typeNames = { bool: "boolean", string: "string", int: "number", uint: "number", duration: "string" } as const;

/** Returns the source of the type for the library's options. */
export function optionsSource(): string {
  const options = Object.assign({}, ...Object.values(optionGroups)) as Readonly<Record<string, AnyOption>>;
  const members = Object.entries(options)
    .filter(([name, { missing }]) => name !== "version" && missing === undefined)
    .map(([name, { sentence, type }]) => {
      const typeName = name === "join" ? "string | readonly string[]" : typeNames[type];
      return `  /** \`-${name}\`: ${sentence} */\n  readonly ${optionName(name)}?: ${typeName} | undefined;\n`;
    });
  return `// Written by scripts/build/flags-table.ts. The published package has a copy, so nothing is imported here.

/** The flags of a node as options. Durations are texts such as \`10s\`. */
export interface NodeOptions {
${members.join("")}}
`;
}

if (import.meta.main) {
  const { values } = parseArgs({ options: { check: { type: "boolean", default: false } } });
  const files = { "docs/flags.md": flagsPage(), "src/core/library/node-options.ts": optionsSource() };
  for (const [name, text] of Object.entries(files)) {
    const file = join(import.meta.dirname, "../..", name);
    const isCurrent = existsSync(file) && readFileSync(file, "utf8") === text;
    if (!values.check) writeFileSync(file, text);
    else if (isCurrent) console.log(`${name} says what the table of options says`);
    else {
      console.log(`${name} is stale: node scripts/build/flags-table.ts writes it anew`);
      process.exitCode = 1;
    }
  }
}
