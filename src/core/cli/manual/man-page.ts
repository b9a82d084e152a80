import { build } from "../../base/mod.ts";
import type { Guide, GuideCommand } from "./guide.ts";

/** Returns the page quolite(1) for `man`. */
export function manPage({ node, commands, programs }: Guide): string {
  const usages = [node, ...commands].map(({ name, usage }) => {
    const command = name === "" ? ".B quolite" : `.B quolite ${name}`;
    return `${command}\n${usage === "" ? "" : `${escaped(usage)}\n`}`;
  });
  const names = Object.entries(programs).map(([program, command]) =>
    item(
      program,
      command === "" ? "quolite, except that it has no commands and DIR is required" : `quolite ${command}`,
    ),
  );
  const sections = commands
    .filter(({ options }) => options !== node.options && options.length > 0)
    .map((command) => `.SS Options of quolite ${command.name}\n${optionItems(command)}`);
  return `.TH QUOLITE 1 "" "quolite ${escaped(build.version)}" "User Commands"
.SH NAME
quolite \\- fault-tolerant SQL database on SQLite, served over HTTP
.SH SYNOPSIS
${usages.join(".br\n")}.SH DESCRIPTION
Without a command,
.B quolite
runs a node. DIR holds its data, by default ./quolite\\-data. A node serves HTTP on localhost:4001 and talks to other
nodes on localhost:4002. Several nodes form a cluster if all but the first are started with
.BR \\-join .
.SH COMMANDS
${commands.map(({ name, sentence }) => item(name, sentence)).join("")}.SH OPTIONS
Flags are written \\-name VALUE or \\-name=VALUE. A flag without a value is switched off by \\-name=false. A DURATION is
written 10s, 1h30m or 50ms.
.SS Flags of a node
${optionItems(node)}${sections.join("")}.SH OTHER NAMES
A link to the program with one of these names starts it as:
${names.join("")}.SH ENVIRONMENT
${item("QUOLITE_TOKEN", "The token with which sql, migrate and bench log in, unless their options name a user.")}.SH EXIT STATUS
0 after a clean stop, 1 if the node can't start or go on, 2 for a wrong flag.
.SH EXAMPLES
.nf
quolite \\-node\\-id n1 /var/lib/quolite
quolite sql \\-H host1
.fi
`;
}

const item = (name: string, text: string): string => `.TP\n.B ${escaped(name)}\n${escaped(text)}\n`;

const optionItems = ({ options }: GuideCommand): string =>
  options
    .map(({ names, placeholder, initialText, initialSize, sentence }) => {
      const value = placeholder === null ? "" : ` ${placeholder}`;
      const byDefault = initialText === "" ? "" : ` Default: ${initialSize ?? initialText}.`;
      return item(`${names.join(", ")}${value}`, `${sentence}${byDefault}`);
    })
    .join("");

/** Returns a text as roff. A dot or quote at the beginning of a line would be a command. */
const escaped = (text: string): string =>
  text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replace(/^(?=[.'])/, "\\&")
    .replace(
      /[^ -~]/gu,
      (letter) => `\\[u${(letter.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")}]`,
    );
