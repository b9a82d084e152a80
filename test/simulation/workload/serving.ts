import { type Client, rowsOf, type Statement, type Workload, type WorkloadContext } from "./workload-context.ts";

const names = ["elder", "younger"];
const reads = names.map((name): Statement => [`SELECT n FROM ${name}`]);

/** Moments at which a serving thread has an old view of its node. Two tables always have equal numbers. */
export class Serving implements Workload {
  readonly #context: WorkloadContext;
  readonly audits = ["SELECT elder.n - younger.n FROM elder, younger"];
  readonly actions = [];

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  setup(): readonly string[] {
    return names.map((name) => `CREATE TABLE ${name} AS SELECT 0 AS n, 0 AS touches`);
  }

  judge(): void {}

  async afterFaults(client: Client): Promise<void> {
    client.tempDir = this.#context.site.leader()?.name ?? null;
    // A thread reads by itself only after some reads.
    for (let left = 30; left > 0; left--) await client.statements("query", reads, "level=none");
    for (let left = 6; left > 0; left--) await this.#readAcrossCheckpoint(client);
    await this.#readAfterStepDown(client);
  }

  /** Checks that no thread of a former leader answers weak reads. */
  async #readAfterStepDown(client: Client): Promise<void> {
    const { site, sim } = this.#context;
    const election = site.leader();
    if (election === null || site.names.length === 1) return;
    const { name } = election;
    const isAnsweredThere = async (): Promise<boolean> => {
      const read = () => client.send({ method: "GET", target: "/db/query?level=weak&q=SELECT+1" }, name);
      const replies = [await read(), await read(), await read()];
      return replies.some((reply) => reply.type === "answer" && reply.servedBy?.startsWith(`${name}:`));
    };
    await isAnsweredThere();
    const handedOver = await client.send({ method: "POST", target: "/leader?wait" }, name);
    await sim.sleep(500);
    if (handedOver.type !== "answer" || handedOver.status !== 200) return;
    const isWrong = (await isAnsweredThere()) && !site.leadsAgain(election);
    this.#context.check(!isWrong, "a node that has handed over answers no weak reads", name);
  }

  /** Pauses a thread that has asked for a view, while both tables change and a checkpoint is due. */
  async #readAcrossCheckpoint(client: Client): Promise<void> {
    const context = this.#context;
    const checkpoint = () => client.send({ method: "POST", target: "/snapshot" }, client.tempDir ?? undefined);
    await checkpoint();
    // The read takes one page from the log, and the other from the file that the checkpoint overwrites.
    await client.statements("execute", [["UPDATE elder SET touches = touches + 1"]]);
    context.leaderFaults().stallServing();
    const stalled = client.statements("query", reads, "level=none");
    await context.sim.sleep(10 * client.rng.random());
    const changes = names.map((name): Statement => [`UPDATE ${name} SET n = n + 1`]);
    await client.statements("execute", changes, "transaction");
    await checkpoint();
    const reply = await stalled;
    // A new node has no tables yet.
    if (reply.outcome !== "done" || reply.results[0]?.error?.startsWith("no such table")) return;
    const [elder, younger] = reply.results.map((result) => rowsOf(result, "a read of two tables")[0]?.[0]);
    context.check(elder === younger, "every snapshot is consistent", `the tables have ${elder} and ${younger}`);
  }
}
