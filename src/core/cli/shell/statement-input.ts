/**
 * Reads statements from a terminal or a pipe, where the next line may not have been written yet.
 *
 * Silence behind a complete statement without a semicolon has two explanations: the rest is on its way, or the writer waits for
 * the answer. Silence ends only a query, because cutting one changes no data, and its rest then fails with a syntax error. A writer
 * that lets the first wait pass evidently waits for answers, and gets the later ones quickly.
 */
import { delay, type Terminal, type TerminalInput, type Timers } from "../../ports/mod.ts";
import { isRead } from "./api-client.ts";
import { type Entry, type ScriptStyle, StatementLines } from "./statement-lines.ts";
import { endsInWrite, oneLine, statementsOf } from "./statement-text.ts";

const firstSilenceMs = 1000;
const laterSilenceMs = 50;
/** Clients of rqlite's shell need no semicolons, so there silence ends a write too. In a script that has them, it takes this long. */
const stalledScriptMs = 30_000;

/** `unfinished`: the input has ended while a typed write was waiting for its semicolon. */
type Input = ({ readonly type: "text" } & Entry) | { readonly type: "end" | "unfinished" };

/** The statements and commands of the shell's input. */
export class StatementInput {
  readonly #timers: Timers;
  readonly #terminal: Terminal;
  readonly #isRqlite: boolean;
  /** Lines that were read beyond the previous statement, with the next one last. */
  #readAhead: string[] = [];
  #silenceMs: number;
  #style: ScriptStyle = "unknown";
  /** Whether the current statement had begun to arrive when the previous one was answered. */
  #isSentAhead = false;
  #lineCount = 0;

  constructor(timers: Timers, terminal: Terminal, isRqlite: boolean) {
    this.#timers = timers;
    this.#terminal = terminal;
    this.#isRqlite = isRqlite;
    this.#silenceMs = terminal.isTyped ? laterSilenceMs : firstSilenceMs;
  }

  /** Reads a statement or a command. The text is empty after Ctrl-C. */
  async read(prompt: string): Promise<Input> {
    this.#isSentAhead = this.#terminal.nextLine !== null || this.#terminal.isLineUnderway;
    const statement = new StatementLines(this.#style, () => this.#needsSemicolon(statement));
    const laterPrompt = "...> ".padStart(prompt.length);
    let outcome = await this.#extend(statement, prompt);
    if (outcome === "end") return { type: "end" };
    while (outcome === "line" && (await this.#goesOn(statement))) outcome = await this.#extend(statement, laterPrompt);
    const line = this.#lineCount + 1;
    if (outcome === "interrupted") return { type: "text", text: "", line };
    // Ctrl-D must not confirm a write.
    if (outcome === "end" && this.#needsSemicolon(statement)) return { type: "unfinished" };
    for (const line of statement.surplus.toReversed()) this.#readAhead.push(line);
    this.#style = statement.style;
    const { lines, text } = statement;
    this.#lineCount += lines.length;
    const joined = this.#terminal.isInteractive && lines.length > 1 ? oneLine(text) : null;
    if (joined !== null) this.#terminal.joinHistory(lines, joined);
    return { type: "text", text, line };
  }

  /** Reads everything up to the end of the input. */
  async readRest(): Promise<readonly Entry[]> {
    const entries: Entry[] = [];
    for (let next = await this.read(""); next.type === "text"; next = await this.read("")) entries.push(next);
    return entries;
  }

  /** Forgets the lines that were read ahead. */
  discard(): void {
    this.#readAhead = [];
  }

  #needsSemicolon(statement: StatementLines): boolean {
    return !this.#isRqlite && this.#terminal.isTyped && endsInWrite(statement.text);
  }

  /** Offers the statement one more line. */
  async #extend(statement: StatementLines, prompt: string): Promise<TerminalInput["type"]> {
    const terminal = this.#terminal;
    const { nextLine } = terminal;
    const text = this.#readAhead.pop();
    // Reading a pasted line shows it, which must not happen before the result of the previous statement.
    if (text === undefined && nextLine !== null)
      return statement.take(nextLine) ? (await terminal.readLine(prompt)).type : "line";
    const input: TerminalInput = text === undefined ? await terminal.readLine(prompt) : { type: "line", text };
    if (input.type === "line" && !statement.take(input.text)) this.#readAhead.push(input.text);
    return input.type;
  }

  async #goesOn(statement: StatementLines): Promise<boolean> {
    const { progress } = statement;
    if (progress !== "complete") return progress === "open";
    return (await this.#hasNextLine(statement)) || this.#needsSemicolon(statement);
  }

  /** Returns whether a line comes without waiting for an answer. A person's line does only if it was pasted. */
  async #hasNextLine(statement: StatementLines): Promise<boolean> {
    const terminal = this.#terminal;
    if (this.#readAhead.length > 0 || terminal.nextLine !== null) return true;
    if (terminal.isInteractive) return false;
    if (await this.#arrivesWithin(this.#silenceMs)) return true;
    // This reads the whole statement, so it must not run for each chunk of a pipe.
    const isQuery = terminal.isTyped || isRead(statementsOf(statement.text).at(-1) ?? "");
    if (!isQuery && !this.#isRqlite) return this.#arrivesWithin(null);
    const isScript = this.#style === "semicolons" && this.#isSentAhead;
    if (!isQuery && isScript && (await this.#arrivesWithin(stalledScriptMs))) return true;
    this.#silenceMs = laterSilenceMs;
    return false;
  }

  /** Waits for a line or the end of the input, without a limit if `waitMs` is null. */
  async #arrivesWithin(waitMs: number | null): Promise<boolean> {
    const terminal = this.#terminal;
    const ended = new AbortController();
    await Promise.race([terminal.arrival(), ...(waitMs === null ? [] : [delay(this.#timers, waitMs, ended.signal)])]);
    ended.abort();
    return terminal.nextLine !== null || terminal.isLineUnderway;
  }
}
