/** Trials of `greedy-clients.ts` in which clients keep state on the node: transactions, temporary objects and WebSockets. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";

/** The node under trial, and the helpers of `greedy-clients.ts`. */
export interface TrialTools {
  readonly port: number;
  readonly memoryBytes: number;
  /** Length of long bodies. */
  readonly bodyBytes: number;
  post(path: string, body: string | Buffer, reading?: "head"): Promise<string>;
  clients(count: number, rounds: number, ask: (client: number) => Promise<string>): Promise<string>;
}

export const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count}) `;
const execute = (sql: string) => ({ type: "execute", stmt: { sql } });
const pipeline = (...texts: readonly string[]): string => JSON.stringify({ requests: texts.map(execute) });

/** A WebSocket client that can leave messages incomplete and responses unread. */
class RawSocket {
  readonly socket: Socket;
  #requests = 0;
  #heard = "";

  constructor(port: number) {
    this.socket = connect(port, "127.0.0.1").on("error", () => undefined);
    const key = "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13";
    const upgrade = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Protocol: hrana3";
    this.socket.write(`GET /dev/greedy/ HTTP/1.1\r\nHost: localhost\r\n${upgrade}\r\n${key}\r\n\r\n`);
  }

  async open(isReading: boolean): Promise<void> {
    await Promise.race([once(this.socket, "data"), once(this.socket, "close")]).catch(() => undefined);
    if (!isReading) this.socket.pause();
    else
      this.socket.on("data", (bytes: Buffer) => {
        this.#heard = /"code":"\w+"/.exec(bytes.toString("latin1"))?.[0] ?? this.#heard;
      });
    this.send('{"type":"hello"}');
    this.ask({ type: "open_stream", stream_id: 0 });
  }

  /** Sends a frame that announces `missingBytes` more than it has. */
  send(text: string | Buffer, missingBytes = 0): void {
    const head = Buffer.alloc(14);
    head.writeUInt16BE(0x81ff);
    head.writeBigUInt64BE(BigInt(text.length + missingBytes), 2);
    this.socket.write(head);
    this.socket.write(text);
  }

  ask(request: object): void {
    this.send(JSON.stringify({ type: "request", request_id: this.#requests++, request }));
  }

  /** Disconnects. Returns the last error code that it has read, or what became of the connection. */
  leave(): string {
    const outcome = this.socket.destroyed ? "closed" : this.#heard || "open";
    this.socket.destroy();
    return outcome;
  }
}

/** Returns the trials by name. They use the database `greedy`, which has a table `t(a)`. */
export function tenantTrials({ port, memoryBytes, bodyBytes, post, clients }: TrialTools) {
  /** Runs a request of another database while the greedy one holds what it got. */
  const withNeighbour = async (outcome: Promise<string>): Promise<string> =>
    `${await outcome}; neighbour: ${await post("/dev/modest/v3/pipeline", pipeline("BEGIN", "SELECT 1", "COMMIT"))}`;
  const streams = (path: string, count: number, ...texts: readonly string[]): Promise<string> =>
    withNeighbour(clients(1, count, () => post(`${path}/v3/pipeline`, pipeline(...texts))));
  const socket = async (isReading: boolean, act: (client: RawSocket) => void): Promise<string> => {
    const client = new RawSocket(port);
    await client.open(isReading);
    act(client);
    await pause(6_000);
    return client.leave();
  };
  const sockets = (count: number, isReading: boolean, act: (client: RawSocket) => void): Promise<string> =>
    clients(count, 1, () => socket(isReading, act));
  const manyStreams = (client: RawSocket, count: number, request: (id: number) => object): void => {
    for (let id = 1; id <= count; id++) {
      client.ask({ type: "open_stream", stream_id: id });
      client.ask({ ...request(id), stream_id: id });
    }
  };
  const list = (item: string): string => `${item},`.repeat((bodyBytes - 200) / (item.length + 1)) + item;
  const batchMessage = (step: string): string =>
    `{"type":"request","request_id":9,"request":{"type":"batch","stream_id":0,"batch":{"steps":[${list(step)}]}}}`;
  const sixMegabytes = `${numbers(1_500)} SELECT zeroblob(3900) FROM n`;
  const longText = `SELECT 1 /*${"x".repeat(250_000)}*/`;
  const emptyPongs = Buffer.alloc(480_000, "8a8000000000", "hex");
  const longValue = "SELECT hex(zeroblob(100000))";
  const longColumns = Array.from({ length: 1_500 }, (_, at) => `${at} + ${at} AS c${at}`).join();
  const views = Array.from("abcdefgh", (name) => `CREATE TEMP VIEW ${name} AS SELECT ${longColumns}`);

  /** Exhausts nine budgets at once for 15 seconds, while the neighbour writes and reads. */
  const mixed = async (): Promise<string> => {
    const endMs = performance.now() + 15_000;
    const isOn = (): boolean => performance.now() < endMs;
    const repeat = async (ask: () => Promise<unknown>): Promise<void> => {
      while (isOn()) await Promise.all([ask(), pause(50)]);
    };
    /** Starts three clients a second, without waiting for the earlier ones. */
    const pileUp = async (ask: () => Promise<unknown>): Promise<void> => {
      const started = [];
      for (; isOn(); await pause(300)) started.push(ask());
      await Promise.all(started);
    };
    const sender = (path: string, statement: readonly string[], reading?: "head") => {
      const body = Buffer.from(JSON.stringify([statement]));
      return () => post(`/db/${path}?db=greedy`, body, reading);
    };
    const text = "x".repeat(bodyBytes - 100);
    const half = Buffer.alloc(bodyBytes - 1, " ");
    const longRows = `${numbers(1_000)} SELECT printf('%.*c', ${Math.floor(bodyBytes / 4.5)}, 'a') FROM n`;
    const flood = Promise.all([
      repeat(() => post("/dev/greedy/v3/pipeline", pipeline("BEGIN CONCURRENT", `INSERT INTO t ${sixMegabytes}`))),
      repeat(() => post("/dev/greedy/v3/pipeline", pipeline(...views))),
      repeat(sender("query", ["SELECT length(?)", text])),
      repeat(sender("execute", ["INSERT INTO t VALUES(?)", text])),
      repeat(sender("query", [`SELECT length(randomblob(${Math.floor(memoryBytes / 8)}))`])),
      repeat(sender("execute", [`INSERT INTO t SELECT length(randomblob(${Math.floor(memoryBytes / 5)}))`])),
      pileUp(sender("query", [longRows], "head")),
      pileUp(() => socket(true, (client) => client.send(half, 1))),
      pileUp(() => socket(false, (client) => manyStreams(client, 30, () => execute(longValue)))),
    ]);
    const work = '["CREATE TABLE IF NOT EXISTS t(a)", "INSERT INTO t VALUES(1)", "SELECT count(*) FROM t"]';
    const served = await clients(1, 10, () => pause(1_000).then(() => post("/db/request?db=modest", work)));
    await flood;
    return `neighbour: ${served}`;
  };

  return {
    transactions: () => streams("", 250, "BEGIN CONCURRENT", `INSERT INTO t(a) ${sixMegabytes}`),
    "named-transactions": () => streams("/dev/greedy", 250, "BEGIN CONCURRENT", `INSERT INTO t ${sixMegabytes}`),
    "small-transactions": () => streams("", 250, "BEGIN CONCURRENT", "INSERT INTO t(a) VALUES(1)"),
    "transaction-results": () => streams("", 250, "BEGIN", "SELECT hex(zeroblob(400000))"),
    "temp-tables": () => streams("/dev/greedy", 250, `CREATE TEMP TABLE z AS ${sixMegabytes}`),
    "temp-views": () => streams("/dev/greedy", 100, ...views),
    schema: () => {
      let views = 0;
      const create = (): string => `CREATE VIEW v${views++} AS SELECT ${longColumns}`;
      const request = (): string => pipeline(...Array.from({ length: bodyBytes > 1e7 ? 100 : 10 }, create));
      return withNeighbour(clients(1, 16, () => post("/dev/greedy/v3/pipeline", request())));
    },
    pipeline: () => post("/v3/pipeline", `{"requests":[${list('{"type":"get_autocommit"}')}]}`),
    baton: () => post("/v3/pipeline", `{"baton":"0.0.0.0.[${list("[]")}]","requests":[]}`),
    protobuf: () => {
      // A pipeline of requests to execute "x", each of which has an error as its result.
      const request = Buffer.from([0x12, 7, 0x12, 5, 0x0a, 3, 0x0a, 1, 0x78]);
      return post("/v3-protobuf/pipeline", Buffer.alloc(request.length * Math.floor(bodyBytes / 100), request));
    },
    "stored-text": () =>
      sockets(1, true, (client) => {
        client.ask({ type: "store_sql", sql_id: 1, sql: longText });
        client.ask({ type: "batch", stream_id: 0, batch: { steps: Array(20_000).fill({ stmt: { sql_id: 1 } }) } });
      }),
    "stored-texts": () => sockets(900, true, (client) => client.ask({ type: "store_sql", sql_id: 1, sql: longText })),
    // Each of these arrives from all clients within one turn of the node's event loop.
    "socket-bursts": () =>
      sockets(900, true, (client) => {
        for (const id of [1, 2, 3, 4]) client.ask({ type: "store_sql", sql_id: id, sql: longText.slice(0, 140_000) });
      }),
    "socket-frames": () => sockets(900, true, (client) => client.socket.write(emptyPongs)),
    "socket-tree": () => sockets(1, true, (client) => client.send(batchMessage("{}"))),
    "socket-bulk": () => sockets(1, true, (client) => client.send(batchMessage('{"stmt":{"sql":"SELECT 1"}}'))),
    "socket-halves": () => {
      const half = Buffer.alloc(bodyBytes - 1, " ");
      return sockets(100, true, (client) => client.send(half, 1));
    },
    "socket-streams": () => sockets(20, false, (client) => manyStreams(client, 10_000, () => execute("SELECT 1"))),
    "socket-unread": () => sockets(1, false, (client) => manyStreams(client, 5_000, () => execute(longValue))),
    "sockets-unread": () => sockets(500, false, (client) => manyStreams(client, 50, () => execute(longValue))),
    cursors: () =>
      sockets(1, true, (client) =>
        manyStreams(client, 5_000, (id) => ({
          type: "open_cursor",
          cursor_id: id,
          batch: { steps: [execute(longValue)] },
        })),
      ),
    mixed,
  };
}
