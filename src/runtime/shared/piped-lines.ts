import type { Readable } from "node:stream";
import type { Terminal, TerminalOptions } from "../../core/ports/mod.ts";

/**
 * Returns a terminal that reads a pipe or a file. As in `sqlite3`, LF and CRLF end a line. Until the first of them, so does a lone
 * CR outside of quotes. `node:readline` ends a line at any CR and at Unicode's separators, which would change strings.
 */
export function pipedLines(
  input: Readable,
  isFile: boolean,
  output: Pick<Terminal, "isOutputTerminal" | "window">,
  withLineFeeds: TerminalOptions["withLineFeeds"],
): Terminal {
  /** The next line comes last. */
  let lines: string[] = [];
  let partialLine = "";
  let hasEnded = false;
  let hasLineFeed = false;
  /** Whether the last chunk ended its line with a CR, which may be the first half of a CRLF. */
  let isBehindReturn = false;
  let arrived = Promise.withResolvers<void>();
  const announce = (complete: readonly string[]): void => {
    lines = [...complete.toReversed(), ...lines];
    arrived.resolve();
    arrived = Promise.withResolvers();
  };
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let isInvalid = false;
  function decode(chunk?: Uint8Array): string {
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined });
    } catch {
      [isInvalid, hasEnded] = [true, true];
      input.destroy();
      announce([]);
      return "";
    }
  }
  input.on("data", (chunk: Uint8Array) => {
    const text = decode(chunk);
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
  });
  input.on("end", () => {
    const last = partialLine + decode();
    hasEnded = true;
    announce(last === "" ? [] : [last]);
  });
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
      return !hasEnded && (isFile || input.readableLength > 0 || partialLine.trim() !== "");
    },
    arrival,
    async readLine() {
      await arrival();
      if (isInvalid)
        throw new Error("the input is not valid UTF-8. It may be Windows-1252 or UTF-16: save it as UTF-8");
      const text = lines.pop();
      return text === undefined ? { type: "end" } : { type: "line", text };
    },
    joinHistory: () => undefined,
    close: () => void input.pause(),
  };
}
