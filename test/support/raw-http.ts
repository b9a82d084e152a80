import { connect, type Socket } from "node:net";

/** A TCP connection that sends and receives bytes without an HTTP library. */
export class RawConnection {
  readonly socket: Socket;
  /** Resolves to whether there is a connection. */
  readonly opened: Promise<boolean>;
  /** Resolves when the connection is closed. */
  readonly closed: Promise<void>;
  #chunks: Buffer[] = [];
  receivedBytes = 0;
  #changed = (): void => undefined;
  #over = false;

  constructor(port: number, host = "127.0.0.1", { keep = true }: { readonly keep?: boolean } = {}) {
    this.socket = connect(port, host);
    this.socket.setNoDelay(true);
    this.socket.on("data", (bytes: Buffer) => {
      this.receivedBytes += bytes.length;
      if (keep) this.#chunks.push(bytes);
      this.#changed();
    });
    this.socket.on("error", () => undefined);
    this.opened = new Promise((resolve) => {
      this.socket.once("connect", () => resolve(true));
      this.socket.once("close", () => resolve(false));
    });
    this.closed = new Promise((resolve) => {
      this.socket.once("close", () => {
        this.#over = true;
        this.#changed();
        resolve();
      });
    });
  }

  get received(): Buffer {
    const whole = Buffer.concat(this.#chunks);
    this.#chunks = [whole];
    return whole;
  }

  /** Drops what was received so far. */
  forget(): void {
    this.#chunks = [];
  }

  send(text: string | Uint8Array): this {
    this.socket.write(typeof text === "string" ? Buffer.from(text, "latin1") : text);
    return this;
  }

  /** Waits until the received text satisfies the condition. Resolves to false if the connection ends before. */
  async until(satisfied: (text: string) => boolean): Promise<boolean> {
    while (!satisfied(this.received.toString("latin1"))) {
      if (this.#over) return false;
      await new Promise<void>((resolve) => {
        this.#changed = resolve;
      });
    }
    return true;
  }

  leave(how: "fin" | "reset"): void {
    if (how === "fin") this.socket.end();
    else this.socket.resetAndDestroy();
  }
}

export interface RawResponse {
  readonly status: number;
  /** By names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** Without the encoding of chunks. */
  readonly body: Buffer;
}

/** Splits received bytes into responses. `methods` has the requests' methods, since responses to HEAD have no body. */
export function readResponses(bytes: Buffer, methods: readonly string[] = []): readonly RawResponse[] {
  const responses: RawResponse[] = [];
  let at = 0;
  while (at < bytes.length) {
    const headEnd = bytes.indexOf("\r\n\r\n", at);
    if (headEnd < 0) break;
    const [first = "", ...lines] = bytes.subarray(at, headEnd).toString("latin1").split("\r\n");
    const headers = Object.fromEntries(
      lines.map((line) => [line.split(":")[0]?.toLowerCase(), line.replace(/^[^:]*: */, "")]),
    );
    const status = Number(first.split(" ")[1]);
    at = headEnd + 4;
    if (status === 100) continue;
    const parts: Buffer[] = [];
    if (methods[responses.length] !== "HEAD") {
      if (headers["transfer-encoding"] === "chunked") {
        for (;;) {
          const lineEnd = bytes.indexOf("\r\n", at);
          const size = Number.parseInt(bytes.subarray(at, lineEnd).toString(), 16);
          if (lineEnd < 0 || Number.isNaN(size)) return responses;
          parts.push(bytes.subarray(lineEnd + 2, lineEnd + 2 + size));
          at = lineEnd + 2 + size + 2;
          if (size === 0) break;
        }
      } else {
        const length = headers["content-length"] === undefined ? bytes.length - at : Number(headers["content-length"]);
        parts.push(bytes.subarray(at, at + length));
        at += length;
      }
    }
    responses.push({ status, headers, body: Buffer.concat(parts) });
  }
  return responses;
}

/** Sends requests on a new connection and returns all responses. The last request must ask the server to close. */
export async function exchange(
  port: number,
  text: string | Uint8Array,
  methods?: readonly string[],
): Promise<readonly RawResponse[]> {
  const connection = new RawConnection(port).send(text);
  await connection.closed;
  return readResponses(connection.received, methods);
}

/** Returns the text of a request with `Connection: close`. */
export const requestText = (target: string, method = "GET", headers = "", body = ""): string =>
  `${method} ${target} HTTP/1.1\r\n${headers.startsWith("Host:") ? "" : "Host: localhost\r\n"}Connection: close\r\n${headers}\r\n${body}`;

/** Sends such a request and returns the response. Its status is 0 if the connection closes without one. */
export async function ask(port: number, target: string, method = "GET", headers = "", body = ""): Promise<RawResponse> {
  const [response] = await exchange(port, requestText(target, method, headers, body), [method]);
  return response ?? { status: 0, headers: {}, body: Buffer.alloc(0) };
}

/** Sends a piece again and again, until the other side takes none for half a second. Resolves to the number that it has taken. */
export async function takenPieces(socket: Socket, piece: Uint8Array, countMax: number): Promise<number> {
  for (let count = 0; count < countMax; count++) {
    const isTaken = await new Promise<boolean>((resolve) => {
      socket.write(piece, () => resolve(true));
      setTimeout(resolve, 500, false);
    });
    if (!isTaken) return count;
  }
  return countMax;
}
