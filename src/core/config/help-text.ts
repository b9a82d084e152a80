import type { Program } from "../ports/mod.ts";
import type { AnyOption, Options } from "./option.ts";
import { type OptionName, optionGroups, optionTable } from "./option-table.ts";

/** An option as help, shell completions and the man page show it. */
export interface ListedOption
  extends Pick<AnyOption, "placeholder" | "sentence" | "initialText" | "initialSize" | "withoutEffect" | "choices"> {
  /** As on the command line: `-http-addr`; `-H` and `--host`. */
  readonly names: readonly string[];
}

const listed = (name: string, option: AnyOption): ListedOption => ({ ...option, names: [`-${name}`] });

/** Returns flags in alphabetical order. */
export const listFlags = (table: Options): readonly ListedOption[] =>
  Object.entries(table)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, option]) => listed(name, option));

/** The flags of a node. */
export const nodeFlags = listFlags(optionTable);

const column = "        ";

/** The flags that most nodes need. The help lists them first. */
const commonFlags: readonly OptionName[] = [
  "node-id",
  "http-addr",
  "raft-addr",
  "join",
  "cluster-key",
  "auth",
  "fk",
  "memory-max",
  "auto-backup",
  "version",
];

const examples = `Examples:
  quolite data               Run a node on localhost:4001, with its data in ./data.
  quolite sql                Open a shell for that node.
  quolite -node-id n2 -http-addr localhost:4003 -raft-addr localhost:4004 -join localhost:4002 data2
                             Add a second node, which makes a cluster.
`;

/** What each command of the program does, by its name. */
export type CommandSentences = Readonly<Record<string, { readonly sentence: string }>>;

/** Returns the text of `-help`. Scripts search it for lines that begin with two spaces and a flag, so each flag has exactly one. */
export function helpText(program: Program, commands: CommandSentences = {}): string {
  const hasCommands = program !== "rqlited";
  const usage = hasCommands
    ? `${program} [flags] [DIR]\n       ${program} COMMAND [options]\n\n${commandsText(commands)}\n${examples}`
    : `${program} [flags] DIR\n`;
  return `${program}: a fault-tolerant SQL database on SQLite, served over HTTP.

Usage: ${usage}
DIR holds all data of the node${hasCommands ? ", by default ./quolite-data" : ""}. Flags come before it, as
-name VALUE or -name=VALUE; a flag without a value is switched off by -name=false.
A DURATION is written 10s, 1h30m or 50ms, and BYTES as 4096, 512MiB or 1.5GB.

${groupedFlagsText()}`;
}

function commandsText(commands: CommandSentences): string {
  const lines = Object.entries(commands).map(([name, { sentence }]) => `  ${name.padEnd(12)}${sentence}\n`);
  return `Without a command, it runs a node. Commands:\n${lines.join("")}`;
}

/** Lists the common flags, and then the others in the groups of the reference. */
function groupedFlagsText(): string {
  const common = commonFlags.map((name) => listed(name, optionTable[name]));
  const isCommon = (name: string): boolean => commonFlags.some((one) => one === name);
  const groups = Object.entries<Options>(optionGroups).flatMap(([title, table]) => {
    const others = Object.entries(table).filter(([name]) => !isCommon(name));
    if (others.length === 0) return [];
    return `${title}:\n${optionsText(others.map(([name, option]) => listed(name, option)))}`;
  });
  return [`Common flags:\n${optionsText(common)}`, ...groups].join("\n");
}

/** Returns flags with their meanings, in alphabetical order. */
export const flagsText = (table: Options): string => optionsText(listFlags(table));

/** Returns options with their meanings. */
export const optionsText = (options: readonly ListedOption[]): string => options.map(optionText).join("");

function optionText({ names, placeholder, initialText, initialSize, sentence, withoutEffect }: ListedOption): string {
  const head = placeholder === null ? names.join(", ") : `${names.join(", ")} ${placeholder}`;
  const byDefault = initialText === "" ? "" : ` (default ${initialText})`;
  const lines = [`  ${head}${byDefault}`, `${column}${sentence}`];
  if (initialSize !== undefined) lines.push(`${column}${initialText} bytes are ${initialSize}.`);
  if (withoutEffect !== undefined) lines.push(`${column}No effect: ${withoutEffect}.`);
  return `${lines.join("\n")}\n`;
}
