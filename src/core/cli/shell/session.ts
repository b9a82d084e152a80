import type { Outcome } from "../../base/mod.ts";
import { explainedText } from "../../client/protocol/mod.ts";
import {
  type Clock,
  type Files,
  type HttpClientResponse,
  type Output,
  type Outputs,
  readResponse,
  type Terminal,
} from "../../ports/mod.ts";
import { codeOf } from "../../sql/words/mod.ts";
import { csvLine, jsonParts } from "../../tabular/writing/mod.ts";
import { type ApiClient, type ApiRequest, statementsBody } from "./api-client.ts";
import { type Mode, modes, type Rows, rowsText } from "./result-text.ts";
import { type RunOptions, Script } from "./script.ts";
import { openInput, openOutput, saveText } from "./shell-files.ts";
import { changesRows, isWrite, statementsOf } from "./statement-text.ts";
import { type AnyMode, exactValue, type OutputStyle, tableText } from "./table-text.ts";
import { digitsOf, isList, isObject, type Json, listOf, parseVerbatim, textOf } from "./verbatim-json.ts";

/** Answers are kept in memory while they are printed. */
const answerBytesMax = 1024 * 1024 * 1024;

export const levels = ["none", "weak", "linearizable", "strong"] as const;
type Level = (typeof levels)[number];

/** Lines of a window for all but the rows of a result: statement, frame, head, note and prompt. */
const marginLines = 7;
const windowRowsLeast = 10;

type WindowSize = NonNullable<ReturnType<Terminal["window"]>>;

/** Behaviour of a shell that depends on its command line and its terminal. */
interface ShellEnvironment {
  /** As in the `Process` port. */
  readonly os: string;
  readonly outputs: Outputs;
  /** Whether it has only rqlite's commands and formats. */
  readonly isRqlite: boolean;
  readonly clock: Clock;
  /** Text in front of errors of commands. */
  readonly errorLabel: string;
  print(text: string): void;
  /** Prints errors and notes. Null: they go with the results. */
  readonly printAside: ((text: string) => void) | null;
  /** Returns the size of the window, or null if no person reads the output. */
  window(): WindowSize | null;
  /** Asks the person who types. Scripts are not asked, and always agree. */
  confirms(question: string): Promise<boolean>;
  openBrowser(url: string): Promise<Outcome<null>>;
}

/** Settings that dot commands change. */
interface SessionSettings {
  blobarray: boolean;
  changes: boolean;
  /** Null until the user sets a level. */
  consistency: Level | null;
  forcewrites: boolean;
  mode: AnyMode;
  timer: boolean;
}

/** An error for the user, printed after `ERR! `. */
export class CommandError extends Error {
  override readonly name = "CommandError";
}

/** The node has refused a request without running any of it. */
class RefusedError extends CommandError {}

/** An answer that was read to its end. */
export interface ApiResponse {
  readonly status: number;
  /** `401 Unauthorized` */
  readonly line: string;
  readonly headers: HttpClientResponse["headers"];
  readonly text: string;
}

/** The state of a shell between two lines. Sends its requests and prints its results. */
export class Session {
  readonly client: ApiClient;
  readonly files: Files;
  readonly environment: ShellEnvironment;
  readonly style: OutputStyle = {
    headers: null,
    nullText: null,
    separator: null,
    widths: [],
    table: "table",
    isLossless: false,
    rowsMax: null,
  };
  readonly settings: SessionSettings = {
    blobarray: false,
    changes: false,
    consistency: null,
    forcewrites: false,
    mode: "column",
    timer: false,
  };
  /** The separator of exported CSV, which only `-separator` changes. */
  csvSeparator = ",";
  readonly script: Script = new Script(this);
  /** Name of the file that results go to; null: stdout. */
  outputName: string | null = null;
  #output: Output | null = null;
  /** The file for the next result only. */
  #once: Output | null = null;
  /** Where the current statement stands, such as `line 3`, for its errors. Null if it is typed or an argument. */
  place: string | null = null;
  /** Whether an error stops the script. */
  bails: boolean;
  /** Whether an error has stopped it. */
  hasBailed = false;
  hasFailed = false;
  /** Whether `/db/request` has refused the user, as it does anyone who lacks `query` or `execute`. */
  #hasOnePermission = false;

  constructor(client: ApiClient, files: Files, environment: ShellEnvironment) {
    this.client = client;
    this.files = files;
    this.environment = environment;
    this.bails = !environment.isRqlite;
  }

  /** The mode, if it is one of rqlite's. */
  get rqliteMode(): Mode | null {
    return modes.find((mode) => mode === this.settings.mode) ?? null;
  }

  /** Whether the next result goes to stdout. */
  get isPrinting(): boolean {
    return this.#output === null && this.#once === null;
  }

  /** Prints to stdout, wherever results go. */
  say(text: string): void {
    this.environment.print(`${text}\n`);
  }

  /** Prints a line that is no result. */
  note(text: string): void {
    (this.environment.printAside ?? this.environment.print)(`${text}\n`);
  }

  /** Prints a line about a failure. */
  fail(text: string): void {
    this.note(this.#failure(text));
  }

  /** Records a failure, and returns its message with its place. */
  #failure(text: string): string {
    this.hasFailed = true;
    this.hasBailed ||= this.bails;
    return this.place === null || this.environment.isRqlite ? text : `${text} (${this.place})`;
  }

  /** Prints the error of a command or of a whole request. */
  sayError(error: unknown): void {
    this.fail(`${this.environment.errorLabel} ${error instanceof Error ? error.message : String(error)}`);
  }

  /** Prints the error of a statement. */
  failResult(message: string): void {
    this.#report(this.#failure(`Error: ${message}`));
  }

  /** Prints a line about a statement. As in rqlite it goes with the results, but not into the file of `.once`. */
  #report(text: string): void {
    if (this.environment.printAside === null) this.#write(`${text}\n`);
    else this.note(text);
  }

  /** Sends the next result to a file, which is emptied at once so that an old result is never taken for the new one. */
  once(path: string | null): void {
    const file = path === null ? null : openOutput(this, path, "overwrite");
    this.#once?.close();
    this.#once = file;
  }

  /** Prints a result. */
  result(text: string): void {
    const once = this.#once;
    this.#once = null;
    if (once === null) this.#write(text);
    else saveText(once, text);
  }

  /** Prints rows in the current mode. */
  printRows(rows: Rows): void {
    const { mode } = this.settings;
    if (this.environment.isRqlite) this.result(rowsText(rows, this.rqliteMode ?? "column"));
    else if (mode === "csv" || mode === "json") this.result(this.#exportText(rows));
    else this.result(tableText(rows, mode, this.style, this.#window?.columns ?? null));
  }

  #exportText({ columns, values }: Rows): string {
    const rows = values.map((row) => row.map(exactValue));
    if (this.settings.mode === "json") return jsonParts(columns, rows).join("");
    const { isLossless } = this.style;
    const nullText = isLossless ? null : this.style.nullText;
    const format = { isLossless, separator: this.csvSeparator };
    const lines = [...(this.style.headers === false ? [] : [columns]), ...rows].map((row) =>
      csvLine(
        row.map((own) => own ?? nullText),
        format,
      ),
    );
    // The next program in a pipe expects plain line ends.
    return (this.#once === null ? lines.map((line) => `${line.slice(0, -2)}\n`) : lines).join("");
  }

  /** The size to which the next result is cut, or null. */
  get #window(): WindowSize | null {
    const { mode } = this.settings;
    const { rowsMax } = this.style;
    const isCut = (mode === "box" || mode === "table") && rowsMax !== 0 && this.isPrinting;
    const size = isCut ? this.environment.window() : null;
    return size && { columns: size.columns, rows: rowsMax ?? Math.max(windowRowsLeast, size.rows - marginLines) };
  }

  #write(text: string): void {
    if (this.#output === null) this.environment.print(text);
    else this.#output.append(new TextEncoder().encode(text));
  }

  /** Sends results to a file from now on, or to stdout. */
  redirect(path: string | null): void {
    const file = path === null ? null : openOutput(this, path, "overwrite");
    this.#output?.close();
    this.#output = file;
    this.outputName = path;
  }

  /** Sends a request without retries. Throws NoResponseError. */
  async ask(request: ApiRequest): Promise<ApiResponse> {
    const answer = await this.client.send(request, readAnswer);
    const isRead = request.method === "GET" || request.path.startsWith("db/query");
    return isRead ? answer : { ...answer, text: explainedText(answer) };
  }

  /** Runs statements and returns their results. Those of a dump are not `strict`. Throws CommandError and NoResponseError. */
  async run(
    endpoint: "request" | "execute" | "load",
    statements: readonly string[],
    { isTransaction = false, isDump = endpoint === "load" }: RunOptions = {},
  ): Promise<readonly Json[]> {
    const rowsMax = this.#window?.rows;
    const query = this.#parameters([
      ...(isTransaction ? ["transaction"] : []),
      ...(isDump || this.environment.isRqlite ? [] : ["strict"]),
      ...(this.settings.timer ? ["timings"] : []),
      ...(this.environment.isRqlite ? [] : ["exact"]),
      ...(rowsMax === undefined ? [] : [`rows_max=${rowsMax}`]),
    ]);
    const isLoad = endpoint === "load";
    const text = isLoad ? statements.join("\n;") : statementsBody(statements);
    const type = isLoad ? "text/plain" : "application/json";
    const post = (route: string): Promise<ApiResponse> => {
      const path = `db/${route}${query}`;
      const requestOf = (body: string, isRetried = false): ApiRequest => ({
        method: "POST",
        path,
        type,
        body: new TextEncoder().encode(body),
        isUnlimited: isLoad,
        isRetried,
      });
      return isLoad || route === "query" || this.environment.isRqlite
        ? this.ask(requestOf(text))
        : this.client.sendStatements(statements, (body, isRetried) =>
            this.client.send(requestOf(body, isRetried), readAnswer),
          );
    };
    if (endpoint !== "request" || this.environment.isRqlite) return resultsOf(await post(endpoint));
    if (!this.#hasOnePermission) {
      const answer = await post(endpoint);
      if (answer.status !== 401) return resultsOf(answer);
    }
    const answer = await post(narrowestRoute(statements));
    this.#hasOnePermission = answer.status === 200;
    return resultsOf(answer);
  }

  /** Returns null if the user may not load, or if the statements are too large for one request. */
  async tryLoad(statements: readonly string[]): Promise<readonly Json[] | null> {
    try {
      return await this.run("load", statements);
    } catch (error) {
      if (error instanceof RefusedError) return null;
      throw error;
    }
  }

  /** Prints the result of the statements in `sql`. Returns false if it is an error. */
  printResult(result: Json, sql: string): boolean {
    const error = textOf(result, "error");
    if (error !== null) {
      this.failResult(error);
      return false;
    }
    const time = digitsOf(result, "time");
    const seconds = time === null ? null : Number(time).toFixed(6);
    const rows = rowsOf(result);
    // rqlite's shell prints a count for every statement.
    const hasCount = this.environment.isRqlite || statementsOf(sql).some(changesRows);
    if (rows !== null || !hasCount) {
      if (rows !== null) this.printRows(rows);
      if (isObject(result) && result.more === true)
        this.note(`The first ${rows?.values.length} rows: .maxrows off shows all`);
      if (seconds !== null) this.#report(`Run Time: ${seconds} seconds`);
      return true;
    }
    const affected = Number(digitsOf(result, "rows_affected"));
    const timing = seconds === null ? "" : ` (${seconds} sec)`;
    this.#report(`${affected} ${affected > 1 ? "rows" : "row"} affected${timing}`);
    if (this.settings.changes) this.#report(`last insert ID: ${digitsOf(result, "last_insert_id") ?? 0}`);
    return true;
  }

  /** Returns the rows of a query of the shell's own. Throws CommandError. */
  async query(sql: string): Promise<Rows> {
    const path = `db/query${this.#parameters([`q=${encodeURIComponent(sql)}`])}`;
    const [result = null] = resultsOf(await this.ask({ method: "GET", path }));
    const error = textOf(result, "error");
    if (error !== null) throw new CommandError(error);
    return rowsOf(result) ?? { columns: [], values: [] };
  }

  #parameters(more: readonly string[]): string {
    const { consistency, blobarray } = this.settings;
    const all = [
      ...more,
      ...(consistency === null ? [] : [`level=${consistency}`]),
      ...(blobarray ? ["blob_array"] : []),
    ];
    return all.length === 0 ? "" : `?${all.join("&")}`;
  }

  close(): void {
    this.redirect(null);
    this.once(null);
  }
}

/** Returns the route that runs these statements with the fewest permissions. Settings come with both kinds. */
function narrowestRoute(texts: readonly string[]): "query" | "execute" | "request" {
  const statements = texts.flatMap(statementsOf);
  if (!statements.some(isWrite)) return "query";
  return statements.every((statement) => isWrite(statement) || /^pragma .*=/.test(codeOf(statement)))
    ? "execute"
    : "request";
}

export async function readAnswer(response: HttpClientResponse): Promise<ApiResponse> {
  const text = new TextDecoder().decode(await readResponse(response, answerBytesMax));
  return { status: response.status, line: statusLine(response), headers: response.headers, text };
}

const statusLine = ({ status, statusText }: HttpClientResponse): string => `${status} ${statusText}`.trim();

/** Whether the body has the results of statements, as it also does after a failed load. */
export const hasResults = ({ status, text }: ApiResponse): boolean => status === 200 || /^\{\s*"results":/.test(text);

/** Returns the results of the statements. Throws CommandError. */
function resultsOf(answer: ApiResponse): readonly Json[] {
  const { status, line, text } = answer;
  if (!hasResults(answer)) {
    const message = `server responded with ${line}: ${text.trim()}`;
    throw [401, 403, 413, 501].includes(status) ? new RefusedError(message) : new CommandError(message);
  }
  const parsed = parseVerbatim(text);
  const error = textOf(parsed, "error");
  if (error !== null) throw new CommandError(error);
  const results = listOf(parsed, "results");
  if (results.length === 0) throw new CommandError("unexpected results length: 0");
  return results;
}

/** Returns null for a write. */
function rowsOf(result: Json): Rows | null {
  if (!isObject(result) || !isList(result.columns ?? null)) return null;
  return {
    columns: listOf(result, "columns").map((name) => (typeof name === "string" ? name : "")),
    values: listOf(result, "values").filter(isList),
  };
}

/** Sends a file. Returns the answer. */
export async function upload(session: Session, file: string, path: string, isSql: boolean): Promise<ApiResponse> {
  const { body, close } = openInput(session.files, file);
  try {
    const type = isSql ? "text/plain" : "application/octet-stream";
    const answer = await session.ask({ method: "POST", path, type, body, isUnlimited: true });
    const warning = answer.headers.get("x-quolite-warning");
    if (warning !== undefined) session.say(`warning: ${warning}`);
    return answer;
  } finally {
    close();
  }
}
