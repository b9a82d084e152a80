/** The user of a shell: a person at a terminal, or a script behind pipes. */
export interface Terminal {
  /** Lines are edited: a person sits at both ends. */
  readonly isInteractive: boolean;
  /** A person types the input, even if the output goes into a pipe or the terminal can't edit lines. */
  readonly isTyped: boolean;
  readonly isOutputTerminal: boolean;
  /** Returns the size of the output, or null if it is no terminal. */
  window(): WindowSize | null;
  /** Waits for the next line. Shows `prompt` only if lines are edited. Throws FileError with `EILSEQ` if the line can't be decoded. */
  readLine(prompt: string): Promise<TerminalInput>;
  /** The next line if it is there already, as after a paste or from a file; else null. */
  readonly nextLine: string | null;
  /** Whether `readLine` is sure to end without any answer from the shell, because a line has begun. */
  readonly isLineUnderway: boolean;
  /** Resolves once there is a next line, or the input has ended. */
  arrival(): Promise<void>;
  /** Replaces the lines of a statement in the history by one. */
  joinHistory(lines: readonly string[], joined: string): void;
  /** Ends the input, and saves the history. */
  close(): void;
}

/** The size of a terminal in characters. */
interface WindowSize {
  readonly columns: number;
  readonly rows: number;
}

/** `interrupted`: the user has pressed Ctrl-C, and wants to begin anew. */
export type TerminalInput =
  { readonly type: "line"; readonly text: string } | { readonly type: "end" } | { readonly type: "interrupted" };

/** Suggestions for the end of a line. */
export interface Completed {
  /** The end that they replace. */
  readonly word: string;
  readonly words: readonly string[];
}

/** Decodes the next chunk of piped input. With an error, the text is what precedes the bad line, and no chunk may follow. */
export type ScriptDecoder = (
  chunk: Uint8Array,
  isLast: boolean,
) => { readonly text: string; readonly error: string | null };

export interface TerminalOptions {
  /** Lines in place of the input, which stays unread. Null: none. */
  readonly lines: readonly string[] | null;
  /** File for the lines of earlier sessions, or null. */
  readonly historyFile: string | null;
  complete(line: string): Promise<Completed>;
  /**
   * Called for Ctrl-C, which also drops the lines that were typed ahead. Returns whether that has ended something; otherwise it
   * is for the line.
   */
  interrupted(): boolean;
  readonly decode: ScriptDecoder;
  /** Takes piped text from the start of a line, and replaces each lone CR that ends a line with LF. */
  withLineFeeds(text: string): string;
}

export type OpenTerminal = (options: TerminalOptions) => Promise<Terminal>;
