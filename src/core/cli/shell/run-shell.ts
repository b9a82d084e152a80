import { build, homeOf } from "../../base/mod.ts";
import { type ClientTls, FileError, type RuntimePorts } from "../../ports/mod.ts";
import { codeOf } from "../../sql/words/mod.ts";
import { readTls, readToken } from "../connection/mod.ts";
import { ApiClient, NoResponseError } from "./api-client.ts";
import { openBrowser } from "./browser.ts";
import { runFile, runLine } from "./commands.ts";
import { Completion } from "./completion.ts";
import { useDatabase } from "./database-commands.ts";
import { mayBeginDump } from "./dump-statements.ts";
import { scriptDecoder } from "./script-file.ts";
import { CommandError, Session } from "./session.ts";
import { readShellOptions, type ShellSettings, type ShellWork, shellHelp } from "./shell-options.ts";
import { StatementInput } from "./statement-input.ts";
import { isExit, withLineFeeds } from "./statement-lines.ts";

const historyName = ".rqlite_history";
const red = (text: string): string => `\u001b[31m${text}\u001b[0m`;

/** Runs the shell to its end. A script exits with 1 if anything has failed, except under the name `rqlite`. */
export async function runShell(ports: RuntimePorts, args: readonly string[]): Promise<0 | 1> {
  const { process: system, files } = ports;
  const isRqlite = system.program === "rqlite";
  const commandLine = readShellOptions(args, system.env("RQLITE_HOST"), isRqlite, (path) => files.exists(path));
  if (!commandLine.ok) {
    system.writeError(`${commandLine.error}\n`);
    return isRqlite ? 0 : 1;
  }
  const { value } = commandLine;
  if (value.type === "help") {
    system.writeOut(shellHelp(isRqlite));
    return 0;
  }
  if (value.type === "version") {
    system.writeOut(`Version ${build.version}, commit ${build.commit}, built on ${build.buildTime}\n`);
    return 0;
  }
  const { work } = value;
  const { scheme, caFile } = value.settings;
  // A single mistyped word can't be told from the name of a file that HTTP doesn't need.
  if (!isRqlite && work.lines.length === 0 && scheme === "http" && caFile !== "" && !files.exists(caFile))
    system.writeError('warning: -c (--ca-cert) names no file and is ignored. To run SQL, write quolite sql "SQL"\n');
  const token = readToken(system);
  try {
    if (!token.ok) throw new CommandError(token.error);
    const settings = { ...value.settings, token: token.value };
    return await converse(ports, settings, work, readTls(files, settings));
  } catch (error) {
    if (!(error instanceof FileError || error instanceof NoResponseError || error instanceof CommandError)) throw error;
    const isLoud =
      !isRqlite || error instanceof CommandError || (error instanceof FileError && error.code === "EILSEQ");
    if (isLoud) system.writeError(`ERR! ${error.message}\n`);
    else system.writeOut(`ERR! ${error.message}\n`);
    return isLoud ? 1 : 0;
  }
}

async function converse(
  ports: RuntimePorts,
  settings: ShellSettings,
  work: ShellWork,
  tls: ClientTls | null,
): Promise<0 | 1> {
  const { process: system, files, clock } = ports;
  const isRqlite = system.program === "rqlite";
  const log = (text: string): void => system.writeError(`[client] ${new Date(clock.nowMs()).toISOString()} ${text}\n`);
  const client = new ApiClient({ ...ports, log }, settings, tls);
  const outputs = await ports.loadOutputs();
  const home = homeOf((name) => system.env(name));
  const keepsHistory = home !== undefined && !(Number(system.env("RQLITE_HISTFILESIZE") ?? 1) <= 0);
  let completion: Completion | null = null;
  let input: StatementInput | null = null;
  const terminal = await ports.openTerminal({
    lines: work.lines.length > 0 ? work.lines : null,
    historyFile: keepsHistory ? `${home}/${historyName}` : null,
    complete: async (line) => (await completion?.suggest(line)) ?? { word: "", words: [] },
    decode: scriptDecoder(),
    withLineFeeds,
    interrupted() {
      input?.discard();
      return client.interrupt();
    },
  });
  const isColoured = terminal.isOutputTerminal && (system.env("NO_COLOR") ?? "") === "";
  const isPerson = !isRqlite && terminal.isTyped;
  const isScript = !isRqlite && (!terminal.isTyped || work.bails);
  input = new StatementInput(ports.timers, terminal, isRqlite);
  let hasReader = true;
  const session = new Session(client, files, {
    os: system.os,
    outputs,
    isRqlite,
    clock,
    errorLabel: isColoured ? red("ERR!") : "ERR!",
    print: (text) => {
      hasReader = system.writeOut(text);
    },
    printAside: isScript ? (text) => system.writeError(text) : null,
    window: () => (terminal.isInteractive ? terminal.window() : null),
    openBrowser: (url) => openBrowser(system, url),
    async confirms(question) {
      if (!isPerson) return true;
      const prompt = `${question} [y/N] `;
      if (!terminal.isInteractive) system.writeError(prompt);
      const answer = await terminal.readLine(prompt);
      return answer.type === "line" && /^y(?:es)?$/i.test(answer.text.trim());
    },
  });
  if (!isRqlite) session.settings.mode = work.mode ?? (terminal.isOutputTerminal ? "box" : "list");
  session.style.headers = work.headers;
  session.style.separator = work.separator;
  if (work.mode === "csv") session.csvSeparator = work.separator ?? ",";
  completion = new Completion(session);
  const { script } = session;
  const isGreeting = isRqlite || terminal.isInteractive;
  // rqlite prints prompts into pipes, too, but not for a script whose output is a terminal.
  const printsPrompts = isRqlite && !terminal.isInteractive && !terminal.isOutputTerminal;
  try {
    const version = await client.send({ method: "GET", path: "status" }, async ({ status, headers, body }) => {
      await body.cancel();
      if (status === 401 && !settings.token && (isRqlite || settings.user === ""))
        log(
          `this node requires authentication; start the shell with -u USER:PASSWORD${isRqlite ? "" : ", or set QUOLITE_TOKEN"}`,
        );
      return headers.get("x-rqlite-version") ?? "unknown";
    });
    if (work.database !== null) await useDatabase(session, work.database);
    if (isGreeting) {
      session.say(`Welcome to ${isRqlite ? "the rqlite CLI" : "quolite"}.`);
      session.say('Enter ".help" for usage hints.');
      session.say(`Connected to ${client.urlOf("").replace(/\/$/, "")} running version ${version}`);
    }
    const hasLines = work.lines.length === 0 && !terminal.isTyped;
    while (!(isScript && session.hasBailed)) {
      // An error ends only the line that a person has typed, with the file that it reads.
      session.hasBailed = false;
      const address = client.database === null ? client.host : `${client.host}/${client.database}`;
      const prompt = `${address}${script.isInTransaction ? "*" : ""}> `;
      if (printsPrompts && !system.writeOut(prompt)) break;
      const next = await input.read(prompt);
      session.place = hasLines && next.type === "text" ? `line ${next.line}` : null;
      if (next.type === "unfinished") session.failResult("the last statement has no semicolon: it was not run");
      if (next.type !== "text" || isExit(next.text)) break;
      if (!hasReader && codeOf(next.text) !== "") {
        session.sayError("standard output is closed, so the rest of the script was not run");
        break;
      }
      if (hasLines && isScript && !script.isInTransaction && mayBeginDump(next.text)) {
        await script.flush();
        if (!session.hasBailed) await runFile(session, [next, ...(await input.readRest())], null);
      } else await runLine(session, next.text);
      // The writer may be waiting for the answer.
      if (!isScript || terminal.nextLine === null) await script.flush();
      completion.reset();
    }
    await script.flush();
    script.abandon();
    if (isGreeting) session.say("bye~");
    return isScript && session.hasFailed ? 1 : 0;
  } finally {
    // The writes before a line that can't be decoded.
    await script.flush();
    session.close();
    terminal.close();
  }
}
