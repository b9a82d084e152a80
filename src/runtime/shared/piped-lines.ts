import type { Readable } from "node:stream";
import { FileError, type Terminal, type TerminalOptions } from "../../core/ports/mod.ts";

/**
 * Returns a terminal that reads a pipe or a file. As in `sqlite3`, LF and CRLF end a line. Until the first of them, so does a lone
 * CR outside of quotes. `node:readline` ends a line at any CR and at Unicode's separators, which would change strings.
 */
export function pipedLines(
  input: Readable,
  output: Pick<Terminal, "isOutputTerminal" | "window">,
  { decode, withLineFeeds }: Pick<TerminalOptions, "decode" | "withLineFeeds">,
): Terminal {
  /** The next line comes last. */
  let lines: string[] = [];
  let partialLine = "";
  let hasEnded = false;
  /** Why the line behind `lines` can't be read. */
  let fault: string | null = null;
  let hasLineFeed = false;
  /** Whether the last chunk ended its line with a CR, which may be the first half of a CRLF. */
  let isBehindReturn = false;
  let arrived = Promise.withResolvers<void>();
  const announce = (complete: readonly string[]): void => {
    lines = [...complete.toReversed(), ...lines];
    arrived.resolve();
    arrived = Promise.withResolvers();
  };
  const append = (text: string): void => {
    const endsAtReturns = !hasLineFeed && !text.startsWith("\n") && text.includes("\r");
    hasLineFeed ||= text.includes("\n");
    partialLine += isBehindReturn ? text.replace(/^\n/, "") : text;
    isBehindReturn = false;
    if (!endsAtReturns && !text.includes("\n")) return;
    const complete = (endsAtReturns ? withLineFeeds(partialLine) : partialLine).split(/\r?\n/);
    partialLine = complete.pop() ?? "";
    isBehindReturn = partialLine === "" && text.endsWith("\r");
    if (complete.length === 0) return;
    input.pause();
    announce(complete);
  };
  const receive = (chunk: Uint8Array, isLast: boolean): void => {
    if (hasEnded) return;
    const { text, error } = decode(chunk, isLast);
    append(text);
    fault = error;
    hasEnded = isLast || error !== null;
    if (hasEnded) announce(error === null && partialLine !== "" ? [partialLine] : []);
  };
  input.on("data", (chunk: Uint8Array) => receive(chunk, false));
  input.on("end", () => receive(new Uint8Array(0), true));
  const arrival = async (): Promise<void> => {
    if (lines.length > 0 || hasEnded) return;
    const { promise } = arrived;
    input.resume();
    await promise;
  };
  return {
    ...output,
    isInteractive: false,
    isTyped: false,
    get nextLine() {
      return lines.at(-1) ?? null;
    },
    get isLineUnderway() {
      return hasEnded ? fault !== null : input.readableLength > 0 || partialLine.trim() !== "";
    },
    arrival,
    async readLine() {
      await arrival();
      const text = lines.pop();
      if (text === undefined && fault !== null) throw new FileError("EILSEQ", fault);
      return text === undefined ? { type: "end" } : { type: "line", text };
    },
    joinHistory: () => undefined,
    close: () => void input.pause(),
  };
}
