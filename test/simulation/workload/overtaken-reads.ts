import { type Client, type Result, rowsOf, type Workload, type WorkloadContext } from "./workload-context.ts";

/** With one page for each row, the table spans several segments of the log. */
const rowCount = 240;
const padBytes = 3_000;
/** Makes the answer longer than a reader sends in advance, so that the reader waits in the middle of the table. */
const padsInRow = 4;
const chunkPauseMs = 50;
const query = `SELECT id, ${Array(padsInRow).fill("pad").join(" || ")} FROM wide`;
const property = "a checkpoint does not disturb a read";

/**
 * Long reads whose pages a checkpoint moves from the log to the database file. They run after the faults, because only then
 * is an answer that breaks off a violation.
 */
export class OvertakenReads implements Workload {
  readonly #context: WorkloadContext;
  /** The letter that fills each row, by its ID. */
  readonly #letters: string[] = [];
  readonly audits = [];
  readonly actions = [];

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  setup(): readonly string[] {
    return [];
  }

  judge(): void {}

  async afterFaults(client: Client): Promise<void> {
    const leader = this.#context.site.leader()?.name;
    if (leader === undefined) return;
    await client.statements("execute", [["CREATE TABLE IF NOT EXISTS wide(id INTEGER PRIMARY KEY, pad TEXT)"]]);
    // After a change of every third row, neighbouring pages are partly in the log and partly in the database file.
    for (const [round, stride] of [1, 3, 1, 3].entries()) {
      if (!(await this.#fill(client, stride, "abcd".charAt(round)))) return;
      await this.#read(client, leader, stride === 1);
    }
  }

  /** Fills every row whose ID is a multiple of `stride`. Returns whether that has surely happened. */
  async #fill(client: Client, stride: number, letter: string): Promise<boolean> {
    const sql = `WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + ${stride} FROM c WHERE i + ${stride} < ${rowCount})
      REPLACE INTO wide SELECT i, printf('%.${padBytes}c', ?) FROM c`;
    const reply = await client.statements("execute", [[sql, letter]]);
    if (reply.outcome !== "done" || reply.results[0]?.error !== undefined) return false;
    for (let id = 0; id < rowCount; id += stride) this.#letters[id] = letter;
    return true;
  }

  /** Asks for a checkpoint once the answer has begun. With `stallsReaders`, the reader learns of the checkpoint late. */
  async #read(client: Client, node: string, stallsReaders: boolean): Promise<void> {
    const context = this.#context;
    const process = context.site.processName(node);
    const begun = Promise.withResolvers<unknown>();
    const target = `/db/query?q=${encodeURIComponent(query)}`;
    const request = {
      method: "GET",
      target,
      pauseMs: chunkPauseMs,
      received: begun.resolve,
      waitMsMax: 20_000,
    } as const;
    const reading = client.send(request, node);
    await Promise.race([begun.promise, reading]);
    if (stallsReaders) context.leaderFaults().stallReaders();
    // Meanwhile the client takes a chunk, so that the reader is asked for another before it hears of the checkpoint.
    await context.sim.sleep(2 * chunkPauseMs);
    await client.send({ method: "POST", target: "/snapshot", waitMsMax: 20_000 }, node);
    const reply = await reading;
    // A node may still stop because of the last faults.
    const isAlive = (await client.outwaitQueue(node)) && context.site.processName(node) === process;
    if (!isAlive || reply.type === "refused") return;
    context.check(reply.type === "answer", property, `the answer broke off after ${reply.body.length} bytes`);
    if (reply.type !== "answer" || reply.status !== 200) return;
    const { results }: { readonly results?: readonly Result[] } = JSON.parse(new TextDecoder().decode(reply.body));
    if (results === undefined) return;
    const rows = rowsOf(results[0], "a read during a checkpoint");
    for (const [id, letter] of this.#letters.entries())
      context.check(rows[id]?.[1] === letter.repeat(padBytes * padsInRow), property, `row ${id} is wrong or missing`);
  }
}
