/** Sends the cases that need a connection of their own: WebSockets, and HTTP byte by byte. */
import { connect } from "node:net";
import { type Answer, linesOf, protobufLine } from "./answers.ts";
import { headLines } from "./http-runner.ts";
import type { SocketCase } from "./libsql-cases.ts";

/** Returns the messages of a WebSocket, up to the last answer or its close. */
export function runSocketCase(port: number, { name, path, protocol, messages }: SocketCase): Promise<Answer> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}${path}`, protocol);
  socket.binaryType = "arraybuffer";
  const lines: string[] = [];
  const unsent = [...messages];
  return new Promise((resolve) => {
    const sendNext = (): void => {
      const message = unsent.shift();
      if (message !== undefined)
        socket.send(message instanceof Uint8Array ? new Uint8Array(message) : JSON.stringify(message));
      else socket.close(1000);
    };
    socket.onopen = sendNext;
    socket.onmessage = ({ data }) => {
      lines.push(typeof data === "string" ? data : protobufLine(Buffer.from(data)));
      // The node closes the connection after it has refused the credentials.
      if (!lines.at(-1)?.includes("hello_error")) sendNext();
    };
    socket.onclose = ({ code }) => resolve({ name, lines: [socket.protocol, ...lines, `closed with ${code}`] });
  });
}

/** Returns the lines of each complete response in `received`, which has one character for each byte. */
function responsesIn(received: string, hasBody: boolean, isClosed: boolean): readonly (readonly string[])[] {
  const headEnd = received.indexOf("\r\n\r\n");
  if (headEnd < 0) return [];
  const [first = "", ...fields] = received.slice(0, headEnd).split("\r\n");
  const status = Number(first.split(" ")[1]);
  const headers = Object.fromEntries(
    fields.map((line) => [line.slice(0, line.indexOf(":")).toLowerCase(), line.replace(/^.*?: */, "")]),
  );
  const rest = received.slice(headEnd + 4);
  if (status === 100) return responsesIn(rest, hasBody, isClosed);
  const isChunked = hasBody && headers["transfer-encoding"] === "chunked";
  const lastChunk = /(?:^|\r\n)0\r\n\r\n/.exec(rest);
  const chunkedLength = lastChunk === null ? Infinity : lastChunk.index + lastChunk[0].length;
  const plainLength = hasBody ? Number(headers["content-length"] ?? (isClosed ? rest.length : Infinity)) : 0;
  const length = isChunked ? chunkedLength : plainLength;
  if (length > rest.length) return [];
  const framed = rest.slice(0, length);
  const body = isChunked ? framed.replace(/(?:^|\r\n)[0-9a-f]+\r\n(?:\r\n$)?/gi, "") : framed;
  const lines = [...headLines(status, headers), ...linesOf(Buffer.from(body, "latin1").toString())];
  return [lines, ...responsesIn(rest.slice(length), hasBody, isClosed)];
}

/** Sends bytes, with the node's port in place of `{PORT}`, and returns the responses to all requests in them. */
export function runRawCase(port: number, name: string, bytes: string): Promise<Answer> {
  const requestCount = bytes.match(/ HTTP\/1\.[01]\r\n/g)?.length ?? 1;
  const socket = connect(port, "127.0.0.1").setEncoding("latin1");
  socket.write(bytes.replaceAll("{PORT}", String(port)), "latin1");
  let received = "";
  const responses = (isClosed: boolean) => responsesIn(received, !bytes.startsWith("HEAD"), isClosed);
  return new Promise((resolve) => {
    socket.on("data", (text: string) => {
      received += text;
      if (responses(false).length >= requestCount) socket.destroy();
    });
    socket.on("error", () => socket.destroy());
    socket.on("close", () => resolve({ name, lines: responses(true).flat() }));
  });
}
