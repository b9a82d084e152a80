/** A server for the cases of the port `HttpClient`. Its paths are correct and faulty responses. */
import { createHash } from "node:crypto";
import http, { type IncomingMessage, type ServerResponse } from "node:http";
import https from "node:https";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { gzipSync } from "node:zlib";
import { pem } from "../../support/pem.ts";

/** One request as it arrived. */
export interface Arrival {
  readonly method: string;
  readonly target: string;
  /** Names and values alternate, as they were sent. */
  readonly headers: readonly string[];
  readonly sizeBytes: number;
  readonly sha256: string;
  /** The connection's number. */
  readonly connection: number;
}

/** Ports of the service. */
export interface ServicePorts {
  readonly http: number;
  readonly https: number;
  /** HTTPS for clients with a certificate of the tests' authority. */
  readonly mutual: number;
  /** HTTPS with a certificate that has expired. */
  readonly expired: number;
  /** Accepts connections and sends nothing. */
  readonly silent: number;
  readonly proxy: number;
}

/** The response of `/stats`. */
export interface ServiceStats {
  /** Number of open connections that had a request. */
  readonly open: number;
  /** Requests to the proxy, with their `Proxy-Authorization`. */
  readonly proxied: readonly string[];
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

const zipped = gzipSync("text");
const chunk = Buffer.alloc(64 * 1024, "quolite ");

/** The servers. They run until `close`. */
export class HttpService {
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #numbers = new Map<Socket, number>();
  readonly #proxied: string[] = [];
  /** Responds to the requests that wait for `/go-on`. */
  readonly #held: (() => void)[] = [];
  /** Connections whose next request gets no response. */
  readonly #last = new Set<number>();
  #connections = 0;
  #sentBytes = 0;
  #receivedBytes = 0;

  async open(): Promise<ServicePorts> {
    const handle = (request: IncomingMessage, response: ServerResponse): void => this.#answer(request, response);
    const keys = { cert: pem("node"), key: pem("node-key") };
    const mutual = { ...keys, ca: pem("authority"), requestCert: true, rejectUnauthorized: true };
    const plain = http.createServer({ keepAliveTimeout: 0 }, handle);
    plain.on("checkContinue", handle);
    return {
      http: await this.#listen(plain),
      https: await this.#listen(https.createServer({ ...keys, keepAliveTimeout: 0 }, handle)),
      mutual: await this.#listen(https.createServer(mutual, handle)),
      expired: await this.#listen(https.createServer({ cert: pem("expired"), key: pem("expired-key") }, handle)),
      silent: await this.#listen(createServer()),
      proxy: await this.#listen(this.#proxy()),
    };
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #listen(server: Server): Promise<number> {
    this.#servers.push(server);
    server.on("connection", (socket) => {
      this.#sockets.add(socket);
      socket.on("error", () => undefined);
      socket.on("close", () => this.#sockets.delete(socket));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    return (server.address() as AddressInfo).port;
  }

  /** Connects tunnels to this machine, whatever their host is. Responds to plain requests itself. */
  #proxy(): Server {
    const noted = ({ method, url, headers }: IncomingMessage): unknown =>
      this.#proxied.push(`${method} ${url} ${headers["proxy-authorization"]}`);
    const proxy = http.createServer((request, response) => {
      noted(request);
      response.end("by the proxy");
    });
    proxy.on("connect", (request: IncomingMessage, socket: Socket) => {
      noted(request);
      const upstream = connect(Number(request.url?.split(":")[1]), "127.0.0.1", () => {
        socket.write("HTTP/1.1 200 Connection established\r\n\r\n");
        socket.pipe(upstream).pipe(socket);
      });
      upstream.on("error", () => socket.destroy());
      socket.on("close", () => upstream.destroy());
    });
    return proxy;
  }

  #numberOf(socket: Socket): number {
    let number = this.#numbers.get(socket);
    if (number === undefined) {
      number = this.#connections++;
      this.#numbers.set(socket, number);
      socket.on("close", () => this.#numbers.delete(socket));
    }
    return number;
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const connection = this.#numberOf(request.socket);
    if (this.#last.has(connection)) {
      request.socket.destroy();
      return;
    }
    request.on("error", () => undefined);
    const { pathname, searchParams } = new URL(request.url ?? "", "http://localhost");
    const count = Number(searchParams.get("count"));
    switch (pathname) {
      case "/stats": {
        const stats: ServiceStats = {
          open: this.#numbers.size,
          proxied: this.#proxied,
          sentBytes: this.#sentBytes,
          receivedBytes: this.#receivedBytes,
        };
        response.end(JSON.stringify(stats));
        return;
      }
      case "/download":
        this.#download(response, count);
        return;
      case "/moved":
        response.writeHead(307, { Location: "/stats" }).end("moved");
        return;
      case "/compressed":
        response.writeHead(200, "Squeezed", {
          "Content-Encoding": "gzip",
          "Content-Length": zipped.length,
          "X-Twice": ["a", "b"],
        });
        response.end(zipped);
        return;
      case "/no-content":
        response.writeHead(204).end();
        return;
      case "/last":
        this.#last.add(connection);
        response.end();
        return;
      // Never responds.
      case "/stall":
        request.resume();
        return;
      case "/stall-in-body":
        response.writeHead(200, { "Content-Length": 1000 }).write("beginning");
        return;
      case "/cut":
        request.socket.destroy();
        return;
      case "/cut-in-body":
        response.writeHead(200, { "Content-Length": 1000 }).write("beginning", () => request.socket.destroy());
        return;
      case "/nonsense":
        request.socket.end("SSH-2.0-OpenSSH_9.6\r\n");
        return;
      case "/long-head":
        response.writeHead(200, { "X-Long": "x".repeat(100_000) }).end();
        return;
      // Reads nothing of the body.
      case "/refused":
        response.writeHead(403).end("not you");
        return;
      // Reads nothing of the body until `/go-on`.
      case "/held":
        this.#held.push(() => this.#tell(request, response, connection));
        return;
      case "/go-on":
        for (const tell of this.#held.splice(0)) tell();
        response.end();
        return;
      case "/slow":
        setTimeout(() => this.#tell(request, response, connection), count);
        return;
      default:
        if (request.headers.expect !== undefined) response.writeContinue();
        this.#tell(request, response, connection);
    }
  }

  /** Responds with the `Arrival`. */
  #tell(request: IncomingMessage, response: ServerResponse, connection: number): void {
    const hash = createHash("sha256");
    let sizeBytes = 0;
    request.on("data", (bytes: Buffer) => {
      hash.update(bytes);
      sizeBytes += bytes.length;
      this.#receivedBytes += bytes.length;
    });
    request.on("end", () => {
      const { method = "", url = "", rawHeaders } = request;
      const arrival = { method, target: url, headers: rawHeaders, sizeBytes, sha256: hash.digest("hex"), connection };
      response.end(JSON.stringify(arrival satisfies Arrival));
    });
  }

  #download(response: ServerResponse, chunks: number): void {
    let left = chunks;
    const send = (): void => {
      while (left-- > 0) {
        this.#sentBytes += chunk.length;
        if (!response.write(chunk)) {
          response.once("drain", send);
          return;
        }
      }
      response.end();
    };
    send();
  }
}
