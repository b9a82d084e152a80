import fs from "node:fs";
import process from "node:process";
import { createInterface, type Interface, type Key } from "node:readline";
import type { Terminal, TerminalOptions } from "../../core/ports/mod.ts";
import { pipedLines } from "./piped-lines.ts";

const historyMax = 1_000;
/** How many pasted lines are read ahead. */
const waitingMax = 1_000;

/** `prevRows` is the cursor's row, counted from the prompt, when readline last drew the line. */
type LineReader = Interface & { prevRows?: number };
type KeyListener = (text: string | undefined, key: Key) => void;

/** Only the owner may read the history, since it may contain passwords. */
const historyMode = 0o600;

/** Returns a terminal that reads from a fixed list of lines. */
function givenLines(lines: string[], output: Pick<Terminal, "isOutputTerminal" | "window">): Terminal {
  return {
    ...output,
    isInteractive: false,
    isTyped: false,
    nextLine: null,
    isLineUnderway: false,
    arrival: async () => undefined,
    async readLine() {
      const text = lines.shift();
      return text === undefined ? { type: "end" } : { type: "line", text };
    },
    joinHistory: () => undefined,
    close: () => undefined,
  };
}

/** Updates readline's row count, which it doesn't do itself for text that it writes in one piece, as after a paste. */
function countRows(reader: LineReader): void {
  const { rows, cols } = reader.getCursorPos();
  if (rows <= (reader.prevRows ?? 0)) return;
  // After a full row, the cursor is still in that row.
  reader.prevRows = cols === 0 ? rows - 1 : rows;
  if (cols === 0) reader.prompt(true);
}

/** Implements the history search of Ctrl-R. The returned function tells whether the search has consumed a key. */
function historySearch(
  reader: LineReader,
  history: () => readonly string[],
  prompt: () => string,
): (...pressed: Parameters<KeyListener>) => boolean {
  let search: { readonly word: string; readonly at: number; readonly typed: string } | null = null;
  const show = (shownPrompt: string, line: string): void => {
    for (const name of ["e", "u"]) reader.write(null, { ctrl: true, name });
    reader.setPrompt(shownPrompt);
    reader.prompt(true);
    reader.write(line.replaceAll("\t", " "));
    countRows(reader);
  };
  const find = (word: string, from: number): void => {
    const at = history().findIndex((line, index) => index >= from && line.toLowerCase().includes(word.toLowerCase()));
    search = { word, at: at < 0 ? (search?.at ?? 0) : at, typed: search?.typed ?? reader.line };
    show(
      `(${at < 0 && word !== "" ? "failed " : ""}search '${word}') `,
      at < 0 || word === "" ? reader.line : (history()[at] ?? ""),
    );
  };
  return (text = "", { ctrl = false, meta = false, name }) => {
    if (ctrl && name === "r") find(search?.word ?? "", search === null ? 0 : search.at + 1);
    else if (search === null) return false;
    else if (name === "backspace") find([...search.word].slice(0, -1).join(""), 0);
    else if (!ctrl && !meta && /^\P{Cc}+$/u.test(text)) find(search.word + text, search.at);
    else {
      const isCancelled = ctrl && name === "g";
      show(prompt(), isCancelled ? search.typed : reader.line);
      search = null;
      return isCancelled;
    }
    return true;
  };
}

/** The port `Terminal` over `node:readline`. */
export function openTerminal(options: TerminalOptions): Terminal {
  const { stdin: input, stdout: output, env } = process;
  // Windows consoles don't set TERM.
  const term = env.TERM ?? (process.platform === "win32" ? "console" : "");
  const { historyFile } = options;
  const isOutputTerminal = output.isTTY === true;
  const size = (): ReturnType<Terminal["window"]> =>
    output.columns && output.rows ? { columns: output.columns, rows: output.rows } : null;
  if (options.lines !== null) return givenLines([...options.lines], { isOutputTerminal, window: size });
  if (input.isTTY !== true) return pipedLines(input, { isOutputTerminal, window: size }, options);
  const isInteractive = isOutputTerminal && term !== "" && term !== "dumb";
  const hasPast = isInteractive && historyFile !== null && fs.existsSync(historyFile);
  const past = hasPast ? fs.readFileSync(historyFile, "utf8") : "";
  /** The newest line comes first. */
  let history = past
    .split("\n")
    .filter((line) => line !== "")
    .reverse();
  const lines: string[] = [];
  let hasEnded = false;
  /** The callers that wait for a line, an interrupt or the end of the input. */
  let wake: (() => void)[] = [];
  const wakeAll = (): void => {
    const waiting = wake;
    wake = [];
    for (const resume of waiting) resume();
  };
  let isInterrupted = false;
  /** Readline may write only during editing. Otherwise it would echo pasted or typed-ahead text between the results. */
  let isEditing = false;
  const editor: typeof output = Object.create(output, {
    write: { value: (text: string) => (isEditing ? output.write(text) : true) },
  });
  const reader = createInterface({
    input,
    ...(isInteractive ? { output: editor } : {}),
    terminal: isInteractive,
    history,
    historySize: historyMax,
    completer: (line: string, done: (error: null, result: [string[], string]) => void) => {
      options.complete(line).then(
        ({ word, words }) => done(null, [words.length === 1 && words[0] === word ? [] : [...words], word]),
        () => done(null, [[], ""]),
      );
    },
  });
  reader.on("line", (line) => {
    isEditing = false;
    lines.push(line);
    if (lines.length >= waitingMax) reader.pause();
    wakeAll();
  });
  reader.on("history", (changed) => {
    history = changed;
  });
  reader.on("close", () => {
    hasEnded = true;
    wakeAll();
  });
  let currentPrompt = "";
  const isForSearch = historySearch(
    reader,
    () => history,
    () => currentPrompt,
  );
  // Readline has no search of its own, and must not see the keys that belong to ours.
  const readerListeners = input.listeners("keypress") as KeyListener[];
  input.on("keypress", (text, key) => {
    if (!(isEditing && isForSearch(text, key)))
      for (const listener of hasEnded ? [] : readerListeners) listener(text, key);
    if (isEditing) countRows(reader);
  });
  for (const listener of readerListeners) input.off("keypress", listener);
  const press = (name: string): void => reader.write(null, { ctrl: true, name });
  reader.on("SIGINT", () => {
    press("e");
    output.write("^C\n");
    isEditing = false;
    press("u");
    lines.length = 0;
    if (options.interrupted()) return;
    isInterrupted = true;
    wakeAll();
  });
  return {
    isInteractive,
    isTyped: true,
    isLineUnderway: false,
    isOutputTerminal,
    window: size,
    get nextLine() {
      return lines[0] ?? null;
    },
    arrival: () => (lines.length > 0 || hasEnded ? Promise.resolve() : new Promise((resolve) => wake.push(resolve))),
    async readLine(prompt) {
      isInterrupted = false;
      if (isInteractive && lines.length > 0) output.write(`${prompt}${lines[0]}\n`);
      else if (isInteractive && !hasEnded) {
        isEditing = true;
        currentPrompt = prompt;
        reader.setPrompt(prompt);
        reader.prompt(true);
      }
      while (lines.length === 0 && !hasEnded && !isInterrupted)
        await new Promise<void>((resolve) => wake.push(resolve));
      if (isInterrupted) return { type: "interrupted" };
      const text = lines.shift();
      if (!hasEnded) reader.resume();
      return text === undefined ? { type: "end" } : { type: "line", text };
    },
    joinHistory(parts, joined) {
      const newestFirst = parts.toReversed();
      // Later lines may have been pasted with them.
      const at = history.findIndex((_, from) => newestFirst.every((part, nth) => part === history[from + nth]));
      if (at !== -1) history.splice(at, parts.length, joined);
    },
    close() {
      if (!hasEnded) reader.close();
      if (!isInteractive || historyFile === null) return;
      const text = history.toReversed().map((line) => `${line}\n`);
      fs.writeFileSync(historyFile, text.join(""), { mode: historyMode });
    },
  };
}
