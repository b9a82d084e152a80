/** Clients of plain SQLite and of each of quolite's interfaces, with their answers in one form. */
import sqlite3InitModule from "@sqlite.org/sqlite-wasm";
import { messageOf } from "../../../simulation/sql/answer.ts";

/** The rows, each as pairs of a column and its value, or the text of an error. */
export type Answer = readonly (readonly unknown[])[] | string;
export type Client = (sql: string) => Promise<Answer>;
/** Sends a request to one node. */
export type Fetch = (path: string, init?: RequestInit) => Promise<Response>;

const paired = (columns: string[], rows: unknown[][]): Answer =>
  rows.map((row) => row.map((value, at) => [columns[at], value]));

const sqlite = await sqlite3InitModule();
// It would print each statement that fails.
sqlite.config.warn = () => undefined;

/** One connection of SQLite's official build, without any of quolite's code. */
export class PlainSqlite {
  readonly db = new sqlite.oo1.DB();

  constructor(isNamed: boolean) {
    this.db.exec(`PRAGMA page_size=4096; PRAGMA foreign_keys=${isNamed}`);
    if (!isNamed) return;
    // A named database reserves the end of each page, so its pages split earlier.
    const { capi, wasm } = sqlite;
    const reservedBytes = wasm.alloc(4);
    wasm.poke32(reservedBytes, 48);
    this.db.checkRc(capi.sqlite3_file_control(this.db, "main", capi.SQLITE_FCNTL_RESERVE_BYTES, reservedBytes));
    wasm.dealloc(reservedBytes);
  }

  run(sql: string): Answer {
    let statement = null;
    try {
      statement = this.db.prepare(sql);
      const rows = [];
      while (statement.step()) rows.push(statement.get([]));
      return rows.length === 0 ? [] : paired(statement.getColumnNames(), rows);
    } catch (error) {
      return messageOf((error as Error).message);
    } finally {
      statement?.finalize();
    }
  }
}

async function post<Body>(send: Fetch, path: string, body: unknown, headers = {}): Promise<Body> {
  const init = {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body),
  };
  const response = await send(path, init);
  if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return (await response.json()) as Body;
}

type RqliteBody = { results: [{ error?: string; columns: string[]; values?: unknown[][] }] };

/** A client of rqlite's API. */
export const rqlite =
  (send: Fetch, path: string): Client =>
  async (sql) => {
    const [result] = (await post<RqliteBody>(send, path, [sql])).results;
    return result.error ?? paired(result.columns, result.values ?? []);
  };

type HranaValue = { type: string; value?: unknown };
type HranaResult = { cols: { name: string }[]; rows: HranaValue[][] };
type HranaBody = { baton: string; results: [{ error?: { message: string }; response: { result: HranaResult } }] };

const plainValue = ({ type, value }: HranaValue) => (type === "integer" ? Number(value) : (value ?? null));

/** A libSQL stream, which any node can continue. */
export class Stream {
  readonly #headers: object;
  #baton: string | null = null;

  constructor(database: string | null) {
    this.#headers = database === null ? {} : { "x-namespace": database };
  }

  async run(send: Fetch, sql: string): Promise<Answer> {
    const result = await this.#request(send, { type: "execute", stmt: { sql } });
    if (typeof result === "string") return result;
    const rows = result.rows.map((row) => row.map(plainValue));
    return paired(namesOf(result), rows);
  }

  /** Runs `work` in a transaction that stays open between requests, which takes a session. */
  async inSession(send: Fetch, begin: string, work: () => Promise<Answer>): Promise<Answer> {
    const began = await this.run(send, begin);
    const answer = await work();
    const ended = await this.run(send, "COMMIT");
    return [began, ended].find((one) => typeof one === "string") ?? answer;
  }

  async #request(send: Fetch, request: object) {
    const { baton, results } = await post<HranaBody>(
      send,
      "/v3/pipeline",
      { baton: this.#baton, requests: [request] },
      this.#headers,
    );
    this.#baton = baton;
    const [{ error, response }] = results;
    return error === undefined ? response.result : messageOf(error.message);
  }
}

const namesOf = ({ cols }: HranaResult) => cols.map(({ name }) => name);

/** A client of the library's `query`. */
export const library =
  (query: (sql: string) => Promise<object[]>): Client =>
  (sql) =>
    query(sql).then(
      (rows) => rows.map((row) => Object.entries(row)),
      (error) => messageOf(error.message),
    );
