import { parentOf, withSlashes } from "../../base/mod.ts";
import { terminated } from "../../sql/words/mod.ts";
import { literal } from "../../tabular/writing/mod.ts";
import {
  type Command,
  confirm,
  dumpArguments,
  needed,
  unquoted,
  userSchema,
  withoutSemicolon,
  wordsOf,
} from "./command.ts";
import { databases, use } from "./database-commands.ts";
import { guests } from "./guests-command.ts";
import { importCommand } from "./import-command.ts";
import { CommandError, type Session } from "./session.ts";
import { checkDownload, edgeBytes } from "./shell-files.ts";
import { allModes } from "./table-text.ts";
import { tokens } from "./token-command.ts";
import { goText } from "./verbatim-json.ts";
import { activity, cancel, top } from "./workload-commands.ts";

/**
 * Returns a command that lists a part of the schema, a line for each row of `sql`. Without a pattern and in one of rqlite's modes
 * it is rqlite's command.
 */
const listing = (
  rqlite: Command | undefined,
  argument: string,
  sql: (matches: (column: string) => string) => string,
  lineOf = (text: string): string => text,
): Command => ({
  argument,
  sentence: rqlite?.sentence ?? "",
  async run(session, given) {
    const [pattern] = wordsOf(withoutSemicolon(given));
    if (pattern === undefined && session.rqliteMode !== null) return rqlite?.run(session, "");
    const like = literal((pattern ?? "%").replaceAll("*", "%"));
    const { values } = await session.query(
      sql((column) => `${column} LIKE ${like} AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'`),
    );
    session.result(values.map(([text = null]) => `${lineOf(goText(text))}\n`).join(""));
  },
});

/** Sets the mode by its name. `insert` may have the name of a table after it, and `csv` the option `--lossless`. */
function setMode(session: Session, argument: string): void {
  const [name, table = "table"] = wordsOf(argument);
  const mode = allModes.find((known) => known === name);
  if (mode === undefined) throw new CommandError(`invalid mode '${argument}'. Use ${allModes.join(", ")}`);
  const isLossless = /^--?lossless$/.test(table);
  if (isLossless && mode !== "csv") throw new CommandError("--lossless is an option of the mode csv only");
  session.settings.mode = mode;
  session.style.isLossless = isLossless;
  session.style.table = table;
}

/** Returns a command that takes `on` or `off`. */
const toggle = (sentence: string, set: (session: Session, isOn: boolean) => void): Command => ({
  argument: "[on|off]",
  sentence,
  run(session, argument) {
    if (!/^(?:on|off)$/i.test(argument)) throw new CommandError("please specify on or off");
    set(session, argument.toLowerCase() === "on");
  },
});

/** Runs only with an argument, as in sqlite3's `.exit 1`. The script must not go on after that. */
const leave: Command = {
  sentence: "Leave",
  run() {
    throw new CommandError(".exit and .quit take no argument");
  },
};

/** Returns the path for results without its quotes. Throws for `|less`, which would become a file of that name. */
function outputPath(argument: string): string {
  const path = unquoted(argument);
  if (path.startsWith("|"))
    throw new CommandError("this shell starts no program. Write: quolite sql 'SELECT …' | less");
  return path;
}

/** Returns the tables that a pattern names, or none if the user may not list them. */
async function tablesLike(session: Session, pattern: string): Promise<readonly string[]> {
  const sql = `SELECT name FROM ${userSchema} WHERE type IN ('table', 'view') AND name LIKE ${literal(pattern)}
    AND (name NOT GLOB 'sqlite_*' OR name IN ('sqlite_sequence', 'sqlite_stat1'))`;
  try {
    return (await session.query(sql)).values.map(([name = null]) => goText(name));
  } catch (error) {
    if (error instanceof CommandError) return [];
    throw error;
  }
}

/** The first word of `.dump` is a table in `sqlite3`, and a file in rqlite's shell. It is a table if there is one of that name. */
const dump = (rqlite: Command | undefined): Command => ({
  argument: "[TABLE … | FILE [TABLE,…]]",
  sentence: "Print the database or some tables as SQL text, or write that into a file",
  async run(session, argument) {
    const tables: string[] = [];
    for (const pattern of wordsOf(withoutSemicolon(argument))) {
      const found = await tablesLike(session, pattern);
      tables.push(...found);
      if (found.length > 0) continue;
      if (tables.length > 0) throw new CommandError(`no such table: ${pattern}`);
      const whole = withSlashes(argument, session.environment.os);
      if (/ .*\//.test(whole) && session.files.exists(parentOf(whole)))
        throw new CommandError(`put a path with spaces in quotes: .dump "${argument}"`);
      const { file } = dumpArguments(argument);
      if (session.files.exists(file)) await confirm(session, `Overwrite the file ${file}?`);
      return rqlite?.run(session, argument);
    }
    const path = `db/backup?fmt=sql${tables.length === 0 ? "" : `&tables=${encodeURIComponent([...new Set(tables)].join())}`}`;
    const { status, line, text } = await session.ask({ method: "GET", path, isUnlimited: true });
    if (status !== 200) throw new CommandError(`server responded with ${line}: ${text.trim()}`);
    const bytes = new TextEncoder().encode(text);
    checkDownload("dump", {
      head: bytes.subarray(0, edgeBytes),
      tail: bytes.subarray(-edgeBytes),
      sizeBytes: bytes.length,
    });
    if (session.isPrinting) session.environment.outputs.protectStdout();
    session.result(text);
  },
});

/** Returns the commands of `quolite sql`: rqlite's, and those that users of `sqlite3` expect. */
export const withOwnCommands = (rqlite: Readonly<Record<string, Command>>): Readonly<Record<string, Command>> => ({
  ...rqlite,
  activity,
  bail: toggle("Stop a script at its first error, which is the default, or go on", (session, isOn) => {
    session.bails = isOn;
  }),
  cancel,
  top,
  databases,
  tokens,
  guests,
  dump: dump(rqlite.dump),
  exit: leave,
  quit: leave,
  headers: toggle("Print the names of columns, or leave them out", ({ style }, isOn) => {
    style.headers = isOn;
  }),
  import: importCommand,
  indexes: listing(
    rqlite.indexes,
    "[TABLE]",
    (matches) => `SELECT name FROM ${userSchema} WHERE type = 'index' AND ${matches("tbl_name")} ORDER BY name`,
  ),
  maxrows: {
    argument: "[N|auto|off]",
    sentence: "Limit the rows of a box or table in a terminal; off shows all",
    run({ style }, argument) {
      if (!/^(?:\d{1,7}|auto|off)$/.test(argument)) throw new CommandError("please specify a number, auto or off");
      style.rowsMax = argument === "auto" ? null : Number(argument) || 0;
    },
  },
  mode: {
    argument: `[${allModes.join("|")}]`,
    sentence: "Show or set how results are printed",
    run: (session, argument) => (argument === "" ? session.say(session.settings.mode) : setMode(session, argument)),
  },
  nullvalue: {
    argument: "TEXT",
    sentence: "Set the text for NULL",
    run({ style }, argument) {
      style.nullText = wordsOf(argument)[0] ?? "";
    },
  },
  once: {
    argument: "FILE",
    sentence: "Send the next result to a file",
    run: (session, argument) => session.once(needed(outputPath(argument), "an output file")),
  },
  output: {
    argument: "[FILE|stdout]",
    sentence: rqlite.output?.sentence ?? "",
    run: (session, argument) => rqlite.output?.run(session, outputPath(argument)),
  },
  print: {
    argument: "[TEXT …]",
    sentence: "Print a line of text where the results go",
    run(session, argument) {
      // As in sqlite3, double quotes have escapes and single quotes have none.
      const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };
      const words = Array.from(
        argument.matchAll(/"((?:\\.|[^"\\])*)"|'([^']*)'|\S+/g),
        ([plain, double, single]) => double?.replace(/\\(.)/g, (_, own) => escapes[own] ?? own) ?? single ?? plain,
      );
      session.result(`${words.join(" ")}\n`);
    },
  },
  schema: listing(
    rqlite.schema,
    "[PATTERN]",
    (matches) =>
      `SELECT sql FROM ${userSchema} WHERE sql IS NOT NULL AND (${matches("tbl_name")} OR ${matches("name")}) ORDER BY rowid`,
    terminated,
  ),
  separator: {
    argument: "TEXT",
    sentence: "Set the separator for .import and the modes list and quote; no argument resets it",
    run({ style }, argument) {
      style.separator = wordsOf(argument)[0] ?? null;
    },
  },
  tables: listing(
    rqlite.tables,
    "[PATTERN]",
    (matches) => `SELECT name FROM ${userSchema} WHERE type IN ('table', 'view') AND ${matches("name")} ORDER BY name`,
  ),
  use,
  width: {
    argument: "[N …]",
    sentence: "Set the widths of columns; 0 is as needed, and -N aligns to the right",
    run({ style }, argument) {
      const words = wordsOf(argument);
      if (!words.every((word) => /^-?\d{1,4}$/.test(word)))
        throw new CommandError("please specify a number for each column");
      style.widths = words.map(Number);
    },
  },
});
