/** Percent-encodes the bytes beyond printable ASCII in a request target, given with one character for each byte. */
export const escapeTarget = (target: string): string =>
  target.replace(/[\x7f-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`);

const lengthName = "content-length:";
const lengthLine = /^content-length:[ \t]*(\d+)[ \t]*\r\n$/i;
const heldLengthMax = 64;

/**
 * Rewrites the head of one request as it arrives, so that `node:http` accepts three things that rqlite does: unescaped UTF-8 in the
 * target, which curl, Go and Java send, a repeated `Content-Length` with the same value, and lines that end with a bare line feed.
 * Texts have one character for each byte.
 */
export class HeadRepair {
  #place: "request-line" | "line-start" | "header" | "after" = "request-line";
  /** The beginning of a line that may turn out to be a `Content-Length`, or the empty line. */
  #held = "";
  #length: string | null = null;
  /** Whether the last byte received is a carriage return. */
  #isAfterReturn = false;

  /** Takes the next bytes of the head, and returns those to pass on now. */
  next(received: string): string {
    const lines = (this.#held + received).match(/[^\n]*\n|[^\n]+/g) ?? [];
    this.#held = "";
    return lines.map((line) => this.#repair(this.#withReturn(line))).join("");
  }

  #withReturn(line: string): string {
    const hasReturn = line === "\n" ? this.#isAfterReturn : line.endsWith("\r\n");
    this.#isAfterReturn = line.endsWith("\r");
    return line.endsWith("\n") && !hasReturn && this.#place !== "after" ? `${line.slice(0, -1)}\r\n` : line;
  }

  #repair(line: string): string {
    const isWhole = line.endsWith("\n");
    switch (this.#place) {
      case "request-line":
        if (isWhole) this.#place = "line-start";
        return escapeTarget(line);
      case "line-start":
        return isWhole ? this.#repairHeader(line) : this.#beginHeader(line);
      case "header":
        if (isWhole) this.#place = "line-start";
        return line;
      case "after":
        return line;
    }
  }

  #repairHeader(line: string): string {
    if (line === "\r\n") this.#place = "after";
    const length = lengthLine.exec(line)?.[1];
    if (length === this.#length) return "";
    this.#length ??= length ?? null;
    return line;
  }

  #beginHeader(start: string): string {
    const name = start.slice(0, lengthName.length).toLowerCase();
    if (start.length <= heldLengthMax && (start === "\r" || lengthName.startsWith(name))) {
      this.#held = start;
      return "";
    }
    this.#place = "header";
    return start;
  }
}
