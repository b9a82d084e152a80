import type { ImportResult } from "../../client/mod.ts";
import { keyParameter, ticketRequest } from "../../client/protocol/mod.ts";
import { tableNameOf } from "../../tabular/writing/mod.ts";
import { type Command, needed, wordsOf } from "./command.ts";
import { CommandError, type Session, upload } from "./session.ts";

/** Options without a value, as parameters of the URL. A CSV file may have any separator. */
const switches: ReadonlyMap<string, string> = new Map([
  ["csv", ""],
  ["tsv", "separator=tab"],
  ["header", "header=true"],
  ["noheader", "header=false"],
  ["lossless", "lossless"],
]);
const valued = ["skip", "footer", "preamble", "separator", "decimal", "dates", "encoding", "sheet", "types"];

/** Returns the parameters of the URL, and the other words. */
function readArgument(argument: string): readonly [parameters: string[], words: string[]] {
  const [parameters, others]: [string[], string[]] = [[], []];
  const words = [...wordsOf(argument)];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const [, name, given] = /^--?(\w+)(?:=(.*))?$/.exec(word) ?? [];
    const value = (): string => given ?? needed(words.shift() ?? "", `a value for ${word}`);
    if (name === undefined) others.push(word);
    else if (switches.has(name)) parameters.push(switches.get(name) ?? "");
    else if (valued.includes(name)) parameters.push(`${name}=${encodeURIComponent(value())}`);
    else throw new CommandError(`the options of .import are --${[...switches.keys(), ...valued].join(", --")}`);
  }
  // For sqlite3, `--skip 1` is the way to say that a file has a header. `--preamble` has no such exception.
  const skipOne = parameters.includes("header=false") ? "skip=1" : "header=true";
  return [parameters.map((own) => (own === "skip=1" ? skipOne : own.replace(/^preamble=/, "skip="))), others];
}

async function importFile(session: Session, argument: string): Promise<void> {
  const [parameters, [file = "", table = tableNameOf(file), extra]] = readArgument(argument);
  if (extra !== undefined) throw new CommandError("write .import FILE TABLE, and put names with spaces in quotes");
  const { separator } = session.style;
  // The first value of a parameter counts.
  if (separator !== null) parameters.push(`separator=${encodeURIComponent(separator)}`);
  await session.client.slots.refresh(async () => {
    const body = new TextEncoder().encode(ticketRequest());
    return (await session.ask({ method: "POST", path: "db/execute", type: "application/json", body })).text;
  });
  const path = `db/import?${[`table=${encodeURIComponent(table)}`, ...parameters, keyParameter(session.client.slots.take())].join("&")}`;
  const { status, line, text } = await upload(session, needed(file, "a file to import"), path, false);
  if (status === 400) throw new CommandError(`${file}: ${text.trim().replace("its encoding", "$& with --encoding")}`);
  if (status !== 200) throw new CommandError(`server responded with ${line}: ${text.trim()}`);
  const { created, rows, columns, warnings }: ImportResult = JSON.parse(text);
  if (created) session.note(`Created ${table} (${columns.map(({ name, type }) => `${name} ${type}`).join(", ")})`);
  for (const warning of warnings) session.note(`warning: ${warning}`);
  session.note(`${rows} ${rows === 1 ? "row" : "rows"} imported`);
}

/** `.import`: the node reads the file. */
export const importCommand: Command = {
  argument: "[OPTIONS] FILE [TABLE]",
  sentence: "Add the rows of a CSV, TSV, JSON or Excel file to a table, or create it",
  run: importFile,
};
