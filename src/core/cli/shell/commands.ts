import { nearest } from "../../base/mod.ts";
import { errorTextOf } from "../../client/protocol/mod.ts";
import { type ApiRequest, NoResponseError } from "./api-client.ts";
import { consoleUrl } from "./browser.ts";
import { type Command, confirm, dumpArguments, jsonBody, needed, unquoted, userSchema } from "./command.ts";
import { isLooseDump } from "./dump-statements.ts";
import { incompleteError } from "./loaded-files.ts";
import { withOwnCommands } from "./own-commands.ts";
import { modes } from "./result-text.ts";
import { readScript } from "./script-file.ts";
import { type ApiResponse, CommandError, hasResults, levels, readAnswer, type Session, upload } from "./session.ts";
import { type BackupKind, isSqlite, openInput, openOutput, saveBody, saveText } from "./shell-files.ts";
import { type Entry, isExit, splitScript } from "./statement-lines.ts";
import { digitsOf, isObject, listOf, parseVerbatim, textOf, treeText } from "./verbatim-json.ts";

const switches = ["blobarray", "changes", "forcewrites", "timer"] as const;

/** Returns a command that shows or sets an `on`/`off` setting. */
const switchOf = (name: (typeof switches)[number], sentence: string): Command => ({
  argument: "[on|off]",
  sentence,
  run(session, argument) {
    const { settings } = session;
    if (argument === "") session.say(settings[name] ? "on" : "off");
    else if (argument === "on" || argument === "off") settings[name] = argument === "on";
    else throw new CommandError(`invalid option '${argument}'. Use 'on' or 'off' (default)`);
  },
});

function errorOf({ status, line, text }: ApiResponse, colon: string): CommandError {
  if (status === 401) return new CommandError("unauthorized");
  return new CommandError(`server responded with${colon} ${line}${text === "" ? "" : `: ${errorTextOf(text).trim()}`}`);
}

/** Returns a command that sends the ID of a node to a route. */
const nodeCommand = (method: "POST" | "DELETE", path: string, sentence: string): Command => ({
  argument: "ID",
  sentence,
  async run(session, id) {
    await askFor(session, { method, path, ...jsonBody({ id: needed(id, "the ID of a node") }) }, ":");
  },
});

/** Sends a request whose only good answers are 200 and 204. */
async function askFor(session: Session, request: ApiRequest, colon = ""): Promise<ApiResponse> {
  const answer = await session.ask(request);
  if (answer.status !== 200 && answer.status !== 204) throw errorOf(answer, colon);
  return answer;
}

/** Prints an answer's JSON as a tree, or only one member of it. */
async function sayTree(session: Session, path: string, key: string): Promise<void> {
  const tree = parseVerbatim((await askFor(session, { method: "GET", path })).text);
  if (!isObject(tree)) return;
  const shown = key === "" ? tree : key in tree ? { [key]: tree[key] ?? null } : {};
  const text = treeText(shown);
  if (text !== "") session.say(text.trimEnd());
}

/** Saves an answer's body in a file. */
async function download(session: Session, path: string, file: string, kind: BackupKind): Promise<void> {
  await session.client.send({ method: "GET", path }, async (response) => {
    if (response.status !== 200) throw errorOf(await readAnswer(response), ":");
    const output = openOutput(session, file, "replace");
    await saveBody(output, response, kind);
    if (!output.isStdout) session.say(`${kind === "database" ? "backup" : "SQL text"} file written successfully`);
  });
}

const isGzip = (head: Uint8Array): boolean => head[0] === 0x1f && head[1] === 0x8b;

const targetOf = ({ client }: Session): string =>
  client.database === null ? `the whole database of ${client.host}` : `the database ${client.database}`;

/** Returns the first bytes of a file that is to be loaded. Throws if it holds only a part of a database. */
function headOfWhole({ files, environment }: Session, file: string): Uint8Array {
  const { head, close } = openInput(files, file);
  close();
  const fault = isGzip(head) ? null : incompleteError(files, environment.outputs.targetOf(file));
  if (fault !== null) throw new CommandError(fault);
  if (head.length === 0)
    throw new CommandError(`${file} is empty, so there is nothing to load: check the command that has written it`);
  return head;
}

async function restore(session: Session, file: string): Promise<void> {
  const head = headOfWhole(session, file);
  const isSql = !isSqlite(head) && !isGzip(head);
  await confirm(session, isSql ? `Run the SQL in ${file}?` : `Replace ${targetOf(session)} with ${file}?`);
  // Forwarding a file of several gigabytes to the leader can take longer than the default timeout of 10 minutes.
  const answer = await upload(session, file, isSql ? "db/load" : "db/load?timeout=24h", isSql);
  if (answer.status === 401) throw new CommandError("unauthorized");
  if (!hasResults(answer)) throw new CommandError(`server responded with: ${answer.line}: ${answer.text.trim()}`);
  const parsed = parseVerbatim(answer.text);
  const results = listOf(parsed, "results");
  const error = [parsed, ...results].map((result) => textOf(result, "error")).find((text) => text !== null);
  if (error !== undefined) return session.fail(`Error: ${error}`);
  const last = results.at(-1);
  if (isSql && last !== undefined) {
    session.say(`last inserted ID: ${digitsOf(last, "last_insert_id") ?? 0}`);
    session.say(`rows affected: ${digitsOf(last, "rows_affected") ?? 0}`);
  }
  session.say("Database restored successfully.");
}

async function boot(session: Session, file: string): Promise<void> {
  const head = headOfWhole(session, file);
  if (!isSqlite(head) && !isGzip(head)) throw new CommandError(`${file} is not a valid SQLite file`);
  await confirm(session, `Replace ${targetOf(session)} with ${file}?`);
  const { status, text } = await upload(session, file, "boot", false);
  if (status !== 200) throw new CommandError(`boot failed, status code: ${status}, ${text.trim()}`);
  session.say("Node booted successfully.");
}

/** Runs the statements and commands of a file, or with a `file` of null, those of the input. A dump without a transaction is one load. */
export async function runFile(session: Session, entries: readonly Entry[], file: string | null): Promise<void> {
  const { script } = session;
  const texts = entries.map(({ text }) => text);
  session.place = file;
  if (!script.isInTransaction && isLooseDump(texts) && (await script.load(texts))) return;
  await script.include(async () => {
    for (const { text, line } of entries) {
      if (session.hasBailed || isExit(text)) return;
      session.place = file === null ? `line ${line}` : `${file}, line ${line}`;
      await runLine(session, text);
    }
  });
}

async function read(session: Session, file: string): Promise<void> {
  // This refuses a pipe or a missing file.
  openInput(session.files, file).close();
  const script = readScript(session.files, file);
  if (script?.ok === false) throw new CommandError(`${file}: ${script.error}`);
  await runFile(session, [...splitScript(script?.value ?? "")], file);
}

/** Returns the reason in place of an answer. */
function unanswered(error: unknown): Pick<ApiResponse, "line" | "text"> {
  if (error instanceof NoResponseError) return { line: error.message, text: "" };
  throw error;
}

/** Writes the status reports of all nodes into a file. */
async function dumpSystem(session: Session, file: string): Promise<void> {
  const nodes = parseVerbatim((await askFor(session, { method: "GET", path: "nodes?nonvoters&ver=2" })).text);
  const urls = listOf(nodes, "nodes").flatMap((node) => textOf(node, "api_addr") ?? []);
  let text = "";
  for (const url of urls) {
    for (const path of ["status?pretty", "nodes?pretty", "readyz", "debug/vars"]) {
      const answer = await session.ask({ method: "GET", path, base: `${url}/` }).catch(unanswered);
      text += `\n${"=".repeat(41)}\nURL: ${url}/${path}\nStatus: ${answer.line}\n\n${answer.text}\n`;
    }
  }
  saveText(openOutput(session, file, "replace"), text);
}

async function openConsole(session: Session, argument: string): Promise<void> {
  if (argument !== "") throw new CommandError(".web takes no arguments");
  // Afterwards the client's host is one that answers.
  await askFor(session, { method: "GET", path: "console/" });
  const url = consoleUrl(session.client.urlOf("console/"), session.client.database);
  session.say(`Opening the ${session.environment.isRqlite ? "rqlite " : ""}web console at ${url}`);
  const opened = await session.environment.openBrowser(url);
  if (!opened.ok) session.say(`Could not open a browser: ${opened.error}`);
}

const levelOf = ({ settings }: Session): string => settings.consistency ?? "linearizable";

/** Returns a command that prints the rows of a query. */
const rowsOf =
  (sql: string): Command["run"] =>
  async (session) =>
    session.printRows(await session.query(sql));

/** rqlite's dot commands by name (docs/reference/shell.md). */
const rqliteCommands: Readonly<Record<string, Command>> = {
  backup: {
    argument: "FILE",
    sentence: "Write a backup of the database into a file",
    run: (session, file) =>
      download(session, "db/backup", needed(unquoted(file), "an output file for the backup"), "database"),
  },
  blobarray: switchOf("blobarray", "Show BLOBs as arrays of bytes"),
  boot: {
    argument: "FILE",
    sentence: "Load a SQLite file into a standalone node",
    run: (session, file) => boot(session, needed(unquoted(file), "an input file to boot with")),
  },
  changes: switchOf("changes", "Show the last inserted ID after writes"),
  consistency: {
    argument: "[none|weak|linearizable|strong]",
    sentence: "Show or set the level of reads",
    run(session, argument) {
      const { settings } = session;
      const level = levels.find((name) => name === argument);
      if (argument === "") session.say(levelOf(session));
      else if (level !== undefined) settings.consistency = level;
      else throw new CommandError(`invalid consistency '${argument}'. Use 'none', 'weak', 'linearizable', or 'strong'`);
    },
  },
  demote: nodeCommand("POST", "demote", "Make a voter a read replica"),
  dump: {
    argument: "FILE [TABLE,…]",
    sentence: "Write the database, or some tables, as SQL text into a file",
    run(session, argument) {
      const { file, tables } = dumpArguments(argument);
      needed(file, "an output file for the SQL text");
      const only = tables === "" ? "" : `&tables=${encodeURIComponent(tables)}`;
      return download(session, `db/backup?fmt=sql${only}`, file, "dump");
    },
  },
  exit: { sentence: "Leave", run: () => undefined },
  expvar: {
    argument: "[KEY]",
    sentence: "Show the node's counters",
    run: (session, key) => sayTree(session, "debug/vars", key),
  },
  extensions: {
    sentence: "List the SQLite extensions",
    async run(session) {
      const { status, text } = await session.ask({ method: "GET", path: "status?key=extensions" });
      const names = status === 200 ? listOf(parseVerbatim(text), "names") : [];
      for (const name of names) if (typeof name === "string") session.say(name);
    },
  },
  forcewrites: switchOf("forcewrites", "Send all statements as writes"),
  help: {
    sentence: "Show this list",
    run(session) {
      const lines = Object.entries(commandsOf(session))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([name, { argument = "", sentence }]) => {
          const usage = `.${name} ${argument} `.padEnd(45);
          return `${usage}${sentence}`;
        });
      session.say(lines.join("\n"));
    },
  },
  indexes: {
    sentence: "List the indexes",
    run: rowsOf("SELECT sql FROM sqlite_master WHERE type='index'"),
  },
  leader: {
    sentence: "Show the leader",
    async run(session) {
      const nodes = parseVerbatim((await askFor(session, { method: "GET", path: "nodes" }, ":")).text);
      const entries = isObject(nodes) ? Object.entries(nodes) : [];
      const leader = entries.find(([, node]) => isObject(node) && node.leader === true);
      if (leader === undefined) throw new CommandError("no leader found");
      session.say(treeText({ [leader[0]]: leader[1] }).trimEnd());
    },
  },
  mode: {
    argument: "[column|csv|json|line]",
    sentence: "Show or set how results are printed",
    run(session, argument) {
      const { settings } = session;
      const mode = modes.find((name) => name === argument);
      if (argument === "") session.say(settings.mode);
      else if (mode !== undefined) settings.mode = mode;
      else throw new CommandError(`invalid mode '${argument}'. Use 'column', 'csv', 'json', or 'line'`);
    },
  },
  nodes: {
    argument: "[all]",
    sentence: "Show the nodes of the cluster, read replicas only with all",
    run: (session, argument) => sayTree(session, argument === "" ? "nodes" : "nodes?nonvoters", ""),
  },
  output: {
    argument: "[FILE|stdout]",
    sentence: "Send results to a file",
    run: (session, file) => session.redirect(file === "" || file === "stdout" ? null : unquoted(file)),
  },
  promote: nodeCommand("POST", "promote", "Make a read replica a voter"),
  quit: { sentence: "Leave", run: () => undefined },
  read: {
    argument: "FILE",
    sentence: "Run the statements and commands of a file",
    run: (session, file) => read(session, needed(unquoted(file), "an input file to read from")),
  },
  ready: {
    sentence: "Show whether the node is ready",
    async run(session) {
      const { status } = await session.ask({ method: "GET", path: "readyz" });
      session.say(status === 200 ? "ready" : "not ready");
    },
  },
  reap: {
    sentence: "Merge the log into the checkpoint",
    async run(session) {
      const answer = parseVerbatim((await askFor(session, { method: "POST", path: "reap" })).text);
      const number = (name: string): string => digitsOf(answer, name) ?? "0";
      session.say(`snapshots reaped: ${number("snapshots_reaped")}, WALs checkpointed: ${number("wals_checkpointed")}`);
    },
  },
  remove: nodeCommand("DELETE", "remove", "Remove a node from the cluster"),
  restore: {
    argument: "FILE",
    sentence: "Load a SQLite file or SQL text into the cluster",
    run: (session, file) => restore(session, needed(unquoted(file), "an input file to restore from")),
  },
  schema: {
    sentence: "Show the statements that created the tables, indexes, triggers and views",
    run: rowsOf(`SELECT sql FROM ${userSchema} WHERE sql IS NOT NULL ORDER BY rowid`),
  },
  show: {
    sentence: "Show the settings of this shell",
    run(session) {
      const { settings } = session;
      const shown = { ...settings, consistency: levelOf(session), output: session.outputName ?? "stdout" };
      const text = (value: boolean | string): string => (typeof value === "string" ? value : value ? "on" : "off");
      const lines = Object.entries(shown).sort(([a], [b]) => (a < b ? -1 : 1));
      for (const [name, value] of lines) session.say(`  ${name}: ${text(value)}`);
    },
  },
  snapshot: {
    argument: "[N]",
    sentence: "Write a checkpoint",
    async run(session, argument) {
      if (!/^\d*$/.test(argument)) throw new CommandError(`invalid trailing logs value: ${argument}`);
      await askFor(session, { method: "POST", path: `snapshot?trailing_logs=${argument || "0"}` });
    },
  },
  status: {
    argument: "[KEY]",
    sentence: "Show the status of the node",
    run: (session, key) => sayTree(session, "status", key),
  },
  stepdown: {
    argument: "[ID]",
    sentence: "Let another node lead",
    async run(session, id) {
      await askFor(session, { method: "POST", path: "leader?wait=true", ...(id !== "" && jsonBody({ id })) });
    },
  },
  sysdump: {
    argument: "FILE",
    sentence: "Write the state of all nodes into a file",
    run: (session, file) => dumpSystem(session, needed(unquoted(file), "an output file for the sysdump")),
  },
  tables: {
    sentence: "List the tables",
    run: rowsOf(`SELECT name FROM ${userSchema} WHERE type='table' ORDER BY name`),
  },
  timer: switchOf("timer", "Show how long statements take"),
  web: { sentence: "Open the node's console in a browser", run: openConsole },
};

const abbreviable = ["headers", "indexes", "nullvalue", "schema", "separator", "tables", "width"];

const ownCommands = withOwnCommands(rqliteCommands);

/** Returns all dot commands of a session by name. */
export const commandsOf = ({ environment }: Session): Readonly<Record<string, Command>> =>
  environment.isRqlite ? rqliteCommands : ownCommands;

/** Returns a command by its name. As in `sqlite3` the start of a name is enough, but only for commands that change nothing. */
function commandNamed(name: string, session: Session): Command {
  const { isRqlite } = session.environment;
  const commands = commandsOf(session);
  const whole = (isRqlite || name.length < 3 ? null : abbreviable.find((own) => own.startsWith(name))) ?? name;
  const command = Object.hasOwn(commands, whole) ? commands[whole] : undefined;
  if (command !== undefined) return command;
  if (name === "open" && !isRqlite)
    throw new CommandError(
      "this shell connects to a node and can't open files. .restore FILE replaces the node's database, and .use NAME goes to a named one",
    );
  const similar = nearest(name, Object.keys(commands));
  throw new CommandError(`there is no command .${name}${similar === null ? "" : `; did you mean .${similar}?`}`);
}

/** Runs a dot command or SQL. Prints errors of commands. Writes may wait for `Script.flush`. */
export async function runLine(session: Session, line: string): Promise<void> {
  const [, name = "", argument = ""] = /^\.(\w+)(?: (.*))?$/s.exec(line) ?? [];
  try {
    if (name === "") return await session.script.add(line);
    await session.script.flush();
    if (session.hasBailed) return;
    const command = commandNamed(name.toLowerCase(), session);
    await command.run(session, session.environment.isRqlite ? argument : argument.trim());
  } catch (error) {
    session.sayError(error);
  }
}
