/** Runs a statement on the storage threads' programs, in each of the ways that they have. */
import { present } from "../../../../src/core/base/mod.ts";
import type { DatabaseChoice } from "../../../../src/core/sql/results/mod.ts";
import type { UnpackedResult } from "../../../../src/core/storage/work/mod.ts";
import { SessionClient } from "../../../unit/storage/reader/session-client.ts";
import { type Reader, SmallNode } from "../../../unit/storage/workers/small-node.ts";
import { resultText } from "../../../unit/storage/writer/group-fixture.ts";

export const writeWays = ["writer", "group", "foreign keys", "session", "replayed session"] as const;
export type Way = (typeof writeWays)[number] | "reader";

const textOf = (result: UnpackedResult | undefined): string => resultText(present(result, "a request has a result"));

/** Removes what differs between equal databases from a session's response. */
function comparable(response: string): string {
  const varying = ["query_duration_ms", "replication_index", "baton"];
  return JSON.stringify(JSON.parse(response), (key, value) => (varying.includes(key) ? undefined : value));
}

export class Engine {
  readonly #node: SmallNode;
  readonly #reader: Reader;
  readonly #database: DatabaseChoice;
  readonly #unrelatedWrite: string;

  private constructor(node: SmallNode, reader: Reader, database: DatabaseChoice, unrelatedId: number) {
    this.#node = node;
    this.#reader = reader;
    this.#database = database;
    this.#unrelatedWrite = `REPLACE INTO unrelated VALUES(${unrelatedId}, random())`;
  }

  /** Another client writes the row `unrelatedId` between the statements. */
  static async start(kind: "default" | "named", unrelatedId: number): Promise<Engine> {
    const node = await SmallNode.startInMemory(4 * 1024 * 1024);
    await node.command({ type: "create", name: "tenant" });
    const engine = new Engine(node, await node.reader(), kind === "named" ? { database: "tenant" } : {}, unrelatedId);
    // With its row from the start, the table has the same statistics in an engine that skips the refused statements.
    await engine.administer([
      "CREATE TABLE unrelated(id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
      engine.#unrelatedWrite,
    ]);
    return engine;
  }

  stop(): Promise<void> {
    return this.#node.stop();
  }

  checkpoint(): Promise<void> {
    return this.#node.checkpoint([this.#reader]);
  }

  /** Runs statements without rules, and returns the rows of each. Throws if one fails. */
  async administer(sql: readonly string[]): Promise<unknown[][][]> {
    const options = { ...this.#database, transaction: true };
    const [result] = await this.#node.execute({ endpoint: "request", sql, options });
    const { results } = JSON.parse(textOf(result)) as { results: { error?: string; values?: unknown[][] }[] };
    return results.map(({ error, values = [] }, at) => {
      if (error !== undefined) throw new Error(`the administrator's ${sql[at]} failed: ${error}`);
      return values;
    });
  }

  /** Runs a statement without rules and undoes it, which leaves it in the statement cache. */
  async cache(way: Way, sql: string): Promise<void> {
    await this.run(way, way === "reader" ? [sql] : ["SAVEPOINT s", sql, "ROLLBACK TO s", "RELEASE s"], {});
  }

  /** Returns the response. */
  async run(way: Way, sql: readonly string[], user: DatabaseChoice): Promise<string> {
    const node = this.#node;
    const options = { ...this.#database, ...user };
    const ask = { endpoint: "request", sql, options } as const;
    const neighbour = { sql: [this.#unrelatedWrite], options: this.#database };
    switch (way) {
      case "reader":
        return textOf((await node.read(this.#reader, [node.request({ ...ask, endpoint: "query" })]))[0]);
      case "writer":
      case "foreign keys": {
        await node.execute(neighbour);
        const settings = way === "writer" ? [] : ["PRAGMA foreign_keys = ON"];
        return textOf((await node.execute({ ...ask, sql: [...settings, ...sql] }))[0]);
      }
      case "group": {
        const [, result, next] = await node.execute(neighbour, ask, neighbour);
        if (textOf(next).includes("error")) throw new Error(`the next request of the group got ${textOf(next)}`);
        return textOf(result);
      }
      case "session":
      case "replayed session": {
        const session = new SessionClient(node, this.#reader, options);
        const answer = await session.send(way === "session" ? "BEGIN IMMEDIATE" : "BEGIN CONCURRENT", ...sql);
        if (way === "replayed session") await node.execute(neighbour);
        const committed = await session.send("COMMIT");
        await session.end();
        return comparable(answer) + comparable(committed);
      }
    }
  }
}
