/** Percent-encodes the bytes above printable ASCII in a request target, which is given as Latin-1. */
export const escapeTarget = (target: string): string =>
  target.replace(/[\x7f-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`);

const lengthName = "content-length:";
const lengthLine = /^content-length:[ \t]*(\d+)[ \t]*\r\n$/i;
const heldLengthMax = 64;

/**
 * Rewrites a request line and its headers as they arrive, so that `node:http` accepts three things that rqlite accepts: unescaped
 * UTF-8 in the target, as curl, Go and Java send it, a repeated `Content-Length` with the same value, and lines that end with a bare
 * line feed. All strings are Latin-1.
 */
export class HeadRepair {
  #position: "request-line" | "line-start" | "header" | "after" = "request-line";
  /** The start of a line that may turn out to be a `Content-Length` header or the empty line. */
  #held = "";
  #length: string | null = null;
  /** Whether the last byte received is a carriage return. */
  #isAfterReturn = false;

  /** Takes the next bytes, and returns those that can be passed on now. */
  next(received: string): string {
    const lines = (this.#held + received).match(/[^\n]*\n|[^\n]+/g) ?? [];
    this.#held = "";
    return lines.map((line) => this.#repair(this.#withReturn(line))).join("");
  }

  #withReturn(line: string): string {
    const hasReturn = line === "\n" ? this.#isAfterReturn : line.endsWith("\r\n");
    this.#isAfterReturn = line.endsWith("\r");
    return line.endsWith("\n") && !hasReturn && this.#position !== "after" ? `${line.slice(0, -1)}\r\n` : line;
  }

  #repair(line: string): string {
    const isWhole = line.endsWith("\n");
    switch (this.#position) {
      case "request-line":
        if (isWhole) this.#position = "line-start";
        return escapeTarget(line);
      case "line-start":
        return isWhole ? this.#repairHeader(line) : this.#beginHeader(line);
      case "header":
        if (isWhole) this.#position = "line-start";
        return line;
      case "after":
        return line;
    }
  }

  #repairHeader(line: string): string {
    if (line === "\r\n") this.#position = "after";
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
    this.#position = "header";
    return start;
  }
}
