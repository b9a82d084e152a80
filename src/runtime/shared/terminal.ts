import type { Terminal, TerminalOptions } from "../../core/ports/mod.ts";

/** Lines of history that are kept. */
const historyMax = 1_000;
/** Lines of a script that are read ahead. */
const waitingMax = 1_000;

/** The used part of a `node:readline` interface. */
export interface LineReader {
  on(event: "line", receive: (line: string) => void): unknown;
  on(event: "close" | "SIGINT", receive: () => void): unknown;
  /** Passes the reader's own list after a new line. */
  on(event: "history", receive: (history: string[]) => void): unknown;
  /** Row of the cursor, counted from the prompt's, when the reader has last drawn the line. */
  prevRows?: number;
  getCursorPos(): { readonly rows: number; readonly cols: number };
  setPrompt(prompt: string): void;
  prompt(preservesCursor: boolean): void;
  pause(): unknown;
  resume(): unknown;
  close(): void;
  write(text: string | null, key?: Key): void;
  /** The text that is being edited. */
  readonly line: string;
}

interface Key {
  readonly ctrl?: boolean | undefined;
  readonly meta?: boolean | undefined;
  readonly name?: string | undefined;
}

type KeyListener = (text: string | undefined, key: Key) => void;

type Completer = (line: string, done: (error: null, result: [string[], string]) => void) => void;

interface ReaderOptions<Input, Output> {
  readonly input: Input;
  readonly output?: Output;
  readonly terminal: boolean;
  readonly history: string[];
  readonly historySize: number;
  readonly completer: Completer;
}

interface TerminalInput {
  readonly isTTY?: boolean;
  on(event: "keypress", receive: KeyListener): unknown;
  off(event: "keypress", receive: KeyListener): unknown;
  listeners(event: "keypress"): readonly unknown[];
}

/** The used parts of Node's modules. */
export interface TerminalCalls<Input extends TerminalInput, Output extends TerminalOutput> {
  readonly process: {
    readonly stdin: Input;
    readonly stdout: Output;
    readonly env: Readonly<Record<string, string | undefined>>;
  };
  createReader(options: ReaderOptions<Input, Output>): LineReader;
  readonly fs: {
    existsSync(path: string): boolean;
    readFileSync(path: string, encoding: "utf8"): string;
    writeFileSync(path: string, text: string, options: { mode: number }): void;
  };
}

interface TerminalOutput {
  readonly columns?: number;
  readonly rows?: number;
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

/** Others must not read the history: it may hold passwords. */
const historyMode = 0o600;

/** Returns a terminal whose input is some lines. */
function givenLines(lines: string[], output: Pick<Terminal, "isOutputTerminal" | "window">): Terminal {
  return {
    ...output,
    isInteractive: false,
    isTyped: false,
    nextLine: null,
    arrival: async () => undefined,
    async readLine() {
      const text = lines.shift();
      return text === undefined ? { type: "end" } : { type: "line", text };
    },
    joinHistory: () => undefined,
    close: () => undefined,
  };
}

/** Tells the reader the rows of text that it has written in one piece, as after a paste. It does not count them itself. */
function countRows(reader: LineReader): void {
  const { rows, cols } = reader.getCursorPos();
  if (rows <= (reader.prevRows ?? 0)) return;
  // A full row's cursor is still in it.
  reader.prevRows = cols === 0 ? rows - 1 : rows;
  if (cols === 0) reader.prompt(true);
}

/** Returns a function that does Ctrl-R's search in the history. It returns whether a key was for the search. */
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
    const at = history().findIndex((line, place) => place >= from && line.toLowerCase().includes(word.toLowerCase()));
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
      const isGivenUp = ctrl && name === "g";
      show(prompt(), isGivenUp ? search.typed : reader.line);
      search = null;
      return isGivenUp;
    }
    return true;
  };
}

/** The port `Terminal` over `node:readline`. */
export function openTerminal<Input extends TerminalInput, Output extends TerminalOutput>(
  { process: { stdin: input, stdout: output, env }, createReader, fs }: TerminalCalls<Input, Output>,
  options: TerminalOptions,
): Terminal {
  const term = env.TERM ?? "";
  const { historyFile } = options;
  const isOutputTerminal = output.isTTY === true;
  const size = (): ReturnType<Terminal["window"]> =>
    output.columns && output.rows ? { columns: output.columns, rows: output.rows } : null;
  if (options.lines !== null) return givenLines([...options.lines], { isOutputTerminal, window: size });
  const isInteractive = input.isTTY === true && isOutputTerminal && term !== "" && term !== "dumb";
  const hasPast = isInteractive && historyFile !== null && fs.existsSync(historyFile);
  const past = hasPast ? fs.readFileSync(historyFile, "utf8") : "";
  /** The newest line is first. */
  let history = past
    .split("\n")
    .filter((line) => line !== "")
    .reverse();
  const lines: string[] = [];
  let hasEnded = false;
  /** Called when something has changed for those who wait. */
  let wake: (() => void)[] = [];
  const wakeAll = (): void => {
    const waiting = wake;
    wake = [];
    for (const resume of waiting) resume();
  };
  let isInterrupted = false;
  /** Whether the reader may write. Otherwise it would show text that is typed ahead, or pasted, between results. */
  let isEditing = false;
  const editor: Output = Object.create(output, {
    write: { value: (text: string) => (isEditing ? output.write(text) : true) },
  });
  const reader = createReader({
    input,
    ...(isInteractive ? { output: editor } : {}),
    terminal: isInteractive,
    history,
    historySize: historyMax,
    completer: (line, done) => {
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
  // The reader has no search, and must not get its keys.
  const readerListeners = [...input.listeners("keypress")] as readonly KeyListener[];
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
    isTyped: input.isTTY === true,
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
