/**
 * Decides which lines of a script belong together. Scripts for `sqlite3` end a statement with a semicolon, and those for
 * rqlite's shell with the line, so a line end separates statements only where SQLite can't read the text as one.
 *
 * A line end is a possible cut if the statement before it needs nothing more, and a statement or a command begins behind it.
 * A mistyped `WHERE` therefore stays with its write. Usually the next word settles the matter, but in `SELECT a⏎END` it may be an
 * alias, and in `FROM main⏎.tables` a table. So we read on in both ways. The cut is dropped if the statement reaches its
 * semicolon, or if the text behind the cut is invalid by itself. It is made if the statement turns invalid, or the input ends.
 *
 * Both readings can be valid up to the semicolon. SQLite's then wins, unless the script has omitted a semicolon before, and so
 * is not one for `sqlite3`. `BEGIN;` is never taken for an alias, because the writes behind it would lose their transaction.
 */
import { eachToken, type Token, tokenAt, wordOf } from "../../sql/words/mod.ts";
import { endsInFilterableWrite } from "./statement-text.ts";
import { beginsStatement, SyntaxReader } from "./syntax-reader.ts";

/** Returns whether the text is a command that ends the shell, or the file that it reads. */
export const isExit = (text: string): boolean => /^\.?(?:quit|exit)$/i.test(text);

/** Returns whether the text has the form of a dot command. */
const isCommand = (text: string): boolean => /^\.[a-z]/i.test(text);

/** `sqlite3` takes a line with only `GO` or a slash for a semicolon. */
const isTerminator = (text: string): boolean =>
  /^(?:go\b|\/(?!\*))/i.test(text) && tokenAt(text, text.startsWith("/") ? 1 : 2) === null;

/** Returns whether a line is for the shell itself if it stands between statements. */
const isShellLine = (text: string): boolean => isCommand(text) || isExit(text) || isTerminator(text);

/** Between statements, `sqlite3` also allows comments that begin with `#`, and Adminer puts triggers between `DELIMITER` lines. */
const isIgnored = (text: string): boolean => /^(?:#[^\n]*|delimiter\s+;;?)$/i.test(text) || isTerminator(text);

/** Returns the characters that open a comment, a string or a quoted name. */
function openerOf({ type, text }: Token): string {
  if (type === "comment") return "/*";
  return type === "string" ? "'" : text.charAt(0);
}

interface Cut {
  /** The number of lines before the cut. */
  readonly lineCount: number;
  /** Reads the text behind the cut as a statement of its own. */
  readonly behind: SyntaxReader;
  /** The word with which `behind` has begun. */
  readonly firstWord: string;
}

/** How a script has ended its statements so far: all with `semicolons`, or at least one with only the end of its `lines`. */
export type ScriptStyle = "unknown" | "semicolons" | "lines";

/** `open`: more lines must follow. `complete`: more lines may follow. `ended`: no further line belongs to these. */
type Progress = "open" | "complete" | "ended";

/** Collects the lines of one command or statement, or of several statements that share lines. */
export class StatementLines {
  readonly #style: ScriptStyle;
  readonly #needsSemicolon: () => boolean;
  readonly #lines: string[] = [];
  /** The number of lines without the empty lines and comments at their end. */
  #lineCount = 0;
  #syntax = new SyntaxReader();
  /** The opener of a comment, string or name that goes on in the next line, or "". */
  #opener = "";
  /** Whether no token has come since the last line end outside of comments and quotes. */
  #isAtLineStart = true;
  #cut: Cut | null = null;
  #hasEnded = false;
  #hasSemicolon = false;

  /** No line end cuts the statement while `needsSemicolon` returns true. */
  constructor(style: ScriptStyle, needsSemicolon: () => boolean = () => false) {
    this.#style = style;
    this.#needsSemicolon = needsSemicolon;
  }

  get progress(): Progress {
    if (this.#hasEnded) return "ended";
    return this.#cut === null && (this.#opener !== "" || this.#syntax.isOpen) ? "open" : "complete";
  }

  /** The statement's lines, if no more are added. */
  get lines(): readonly string[] {
    return this.#lines.slice(0, this.#cut?.lineCount ?? this.#lineCount);
  }

  get text(): string {
    return this.lines.join("\n").trim();
  }

  /** The lines that were taken but lie behind the statement. They must be read again. */
  get surplus(): readonly string[] {
    return this.#lines.slice(this.lines.length);
  }

  /** The style of the script including these lines, if no more are added. */
  get style(): ScriptStyle {
    if (this.#style === "lines" || !this.#syntax.isEmpty) return "lines";
    return this.#hasSemicolon ? "semicolons" : this.#style;
  }

  /** Takes the next line. Returns false instead if the line shows that the statement has ended before it. */
  take(line: string): boolean {
    const trimmed = line.trim();
    if (this.#lines.length === 0 && (isShellLine(trimmed) || isIgnored(trimmed))) {
      this.#lines.push(isIgnored(trimmed) ? "" : line);
      this.#lineCount = 1;
      this.#hasEnded = true;
      return true;
    }
    const isForShell = this.#opener === "" && isShellLine(trimmed);
    const syntax = this.#syntax;
    const isSetApart = this.#lines.length > this.#lineCount && this.progress === "complete" && !syntax.isInvalid;
    const belongs = this.#readLine(this.#lines.length === 0 ? line.trimStart() : line, isForShell);
    if (!belongs || (isSetApart && syntax.isInvalid && this.#endsBeforeMistake())) {
      // A semicolon in the rejected line doesn't end this statement.
      this.#syntax = syntax;
      this.#hasEnded = true;
      return false;
    }
    this.#lines.push(line);
    if (!this.#isAtLineStart || this.#syntax.isEmpty) this.#lineCount = this.#lines.length;
    if (this.#opener === "") {
      this.#isAtLineStart = true;
      this.#hasEnded = this.#syntax.isEmpty;
    }
    return true;
  }

  /** Returns whether an invalid line behind an empty line or a comment fails alone, so that this statement still runs. */
  #endsBeforeMistake(): boolean {
    return this.#style !== "semicolons" && !this.#needsSemicolon() && !endsInFilterableWrite(this.text);
  }

  /** Returns false if the cut has to be made. */
  #readLine(line: string, isForShell: boolean): boolean {
    // With the line end, only an unclosed token reaches the end of this text.
    const text = `${this.#opener} ${line}\n`;
    this.#opener = "";
    for (const token of eachToken(text, true)) {
      if (token.end === text.length) this.#opener = openerOf(token);
      const isContinued = token.start === 0;
      if (token.type === "comment" || isContinued) continue;
      if (this.#isAtLineStart && (isForShell || beginsStatement(token) || isExit(token.text)))
        this.#considerCut(wordOf(token));
      this.#isAtLineStart = false;
      if (!this.#readToken(token, isForShell)) return false;
    }
    if (this.#cut?.behind.isInvalid) this.#cut = null;
    return true;
  }

  #considerCut(firstWord: string): void {
    if (this.#cut !== null) {
      if (!this.#cut.behind.isOpen) this.#cut = { ...this.#cut, behind: new SyntaxReader(), firstWord };
    } else if (!this.#syntax.isOpen && !this.#needsSemicolon())
      this.#cut = { lineCount: this.#lineCount, behind: new SyntaxReader(), firstWord };
  }

  /** Returns whether to make a cut although SQLite could read the text up to the semicolon as one statement. */
  #prefersCut({ behind, firstWord }: Cut): boolean {
    return !behind.isOpen && !behind.isInvalid && (this.#style === "lines" || firstWord === "begin");
  }

  /** Returns false if the cut has to be made. */
  #readToken(token: Token, isForShell: boolean): boolean {
    const syntax = this.#syntax;
    if (token.text === ";" && !syntax.isInTrigger) {
      if (this.#cut !== null && (syntax.isOpen || this.#prefersCut(this.#cut))) return false;
      this.#hasSemicolon = true;
      this.#cut = null;
      this.#syntax = new SyntaxReader();
      return true;
    }
    syntax.read(token);
    if (this.#cut === null) return true;
    const { behind } = this.#cut;
    if (!(isForShell && behind.isEmpty)) behind.read(token);
    return !syntax.isInvalid;
  }
}

/** Replaces the CRs that lie between tokens, up to the first LF or CRLF. */
export function withLineFeeds(text: string): string {
  const lines = text.slice(0, text.search(/\r?\n|$/)).replaceAll("\r", "\n");
  let result = "";
  for (let token = tokenAt(lines, 0, true); token !== null; token = tokenAt(lines, result.length, true)) {
    const space = lines.slice(result.length, token.start);
    // Quotes mean nothing in a dot command or a `#` comment.
    const isForShell = (result === "" || space.includes("\n")) && /^(?:\.$|#)/.test(token.text);
    const end = isForShell ? token.start + lines.slice(token.start).search(/\n|$/) : token.end;
    result += space + text.slice(token.start, end);
  }
  return result + lines.slice(result.length) + text.slice(lines.length);
}

/** A statement or a command, without the space around it, and the number of its first line. */
export interface Entry {
  readonly text: string;
  readonly line: number;
}

/** Yields the statements and commands of a whole script. */
export function* splitScript(script: string): Generator<Entry, undefined> {
  const lines = script.split(/\r?\n/);
  let style: ScriptStyle = "unknown";
  for (let first = 0; first < lines.length;) {
    const statement: StatementLines = new StatementLines(style);
    for (let at = first; at < lines.length && statement.progress !== "ended"; at++) statement.take(lines[at] ?? "");
    yield { text: statement.text, line: first + 1 };
    first += statement.lines.length;
    style = statement.style;
  }
}
