import type { Process, Program } from "../ports/mod.ts";
import type { AnyOption, Options } from "./option.ts";
import { optionTable } from "./option-table.ts";

/** An option as help, shell completions and the man page show it. */
export interface ListedOption
  extends Pick<AnyOption, "placeholder" | "sentence" | "initialText" | "missing" | "choices"> {
  /** As on the command line: `-http-addr`; `-H` and `--host`. */
  readonly names: readonly string[];
}

/** Returns flags in alphabetical order. */
export const listFlags = (table: Options): readonly ListedOption[] =>
  Object.entries(table)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, option]) => ({ ...option, names: [`-${name}`] }));

/** The flags of a node. */
export const nodeFlags = listFlags(optionTable);

/** Returns the command with which this process was started, for logs and diagnostics. Passwords in URLs are left out. */
export const shownCommand = ({ executable, commandLine }: Pick<Process, "executable" | "commandLine">): string[] =>
  [executable, ...commandLine].map((word) => word.replace(/(:\/\/[^\s/?#:@]*:)\S*@/, "$1xxxxx@"));

const column = "        ";

/** Returns the text of `-help`. */
export function helpText(program: Program): string {
  const dir = program === "rqlited" ? "DIR" : "[DIR]";
  const byDefault = program === "rqlited" ? "" : ", by default ./quolite-data";
  return `${program}: a fault-tolerant SQL database on SQLite, served over HTTP.

Usage: ${program} [flags] ${dir}
${program === "rqlited" ? "" : "       quolite help   (lists the commands)\n"}
DIR holds all data of the node${byDefault}. Flags come before it, as
-name VALUE or -name=VALUE; a flag without a value is switched off by -name=false.
A DURATION is written 10s, 1h30m or 50ms.

${optionsText(nodeFlags)}`;
}

/** Returns flags with their meanings, in alphabetical order. */
export const flagsText = (table: Options): string => optionsText(listFlags(table));

/** Returns options with their meanings. */
export const optionsText = (options: readonly ListedOption[]): string => options.map(optionText).join("");

function optionText({ names, placeholder, initialText, sentence, missing }: ListedOption): string {
  const head = placeholder === null ? names.join(", ") : `${names.join(", ")} ${placeholder}`;
  const byDefault = initialText === "" ? "" : ` (default ${initialText})`;
  const lines = [`  ${head}${byDefault}`, `${column}${sentence}`];
  if (missing !== undefined) lines.push(`${column}Not supported yet: ${missing}.`);
  return `${lines.join("\n")}\n`;
}
