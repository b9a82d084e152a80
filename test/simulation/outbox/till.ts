/** The application on a device. It uses the outbox over HTTP and through the library, and records what it was promised. */
import type { Database } from "../../../src/core/client/mod.ts";
import type { OutboxStatus } from "../../../src/core/service/mod.ts";
import type { FaultyFiles } from "../../support/faulty-files.ts";
import type { Rng } from "../../support/rng.ts";
import { check } from "../edge/edge-checks.ts";
import type { Fleet } from "../guests/fleet.ts";
import type { Embedded } from "../harness/embedded.ts";
import type { HttpReply } from "../harness/simulated-http.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import { textOf } from "../sql/cluster.ts";
import { type Duty, numberOf, type Shop, statementsOf, type Write } from "./ledger.ts";

type Outcome = { readonly type: "done"; readonly id?: string } | { readonly type: "refused" | "unknown" };

function outcomeOf(reply: HttpReply): Outcome {
  if (reply.type === "refused") return reply;
  if (reply.type !== "answer" || /OUTCOME_UNKNOWN|is unknown/.test(textOf(reply))) return { type: "unknown" };
  return reply.status === 200 ? { type: "done", ...JSON.parse(textOf(reply)) } : { type: "refused" };
}

export interface TillImage {
  readonly disk: FaultyFiles;
  readonly duties: ReadonlyMap<number, Duty>;
  readonly only: Shop | null;
  readonly token: string;
}

export class Till {
  readonly node: SimulatedNode;
  duties = new Map<number, Duty>();
  /** The database to which its token is bound, or null for a guest of all. */
  only: Shop | null = null;
  /** The name of its token. */
  token = "";
  readonly #fleet: Fleet;
  readonly #embedded: Embedded;
  readonly #rng: Rng;
  /** Confirmed writes with keys, which nobody will forget. */
  #repeatable: { readonly id: string | undefined; send(): Promise<Outcome> }[] = [];

  constructor(node: SimulatedNode, fleet: Fleet, embedded: Embedded) {
    this.node = node;
    this.#fleet = fleet;
    this.#embedded = embedded;
    this.#rng = fleet.sim.rng(`till of ${node.name}`);
  }

  image(): TillImage {
    return { disk: this.node.disk.clone(), duties: new Map(this.duties), only: this.only, token: this.token };
  }

  /** The device must be off. */
  restore({ disk, duties, only, token }: TillImage): void {
    this.node.restore(disk);
    this.#repeatable = [];
    this.duties = new Map(duties);
    this.only = only;
    this.token = token;
  }

  /** `database` is the name by which this device knows the write's database. */
  async add(write: Write, database: string | null): Promise<void> {
    const { sim } = this.#fleet;
    const { node, duties } = this;
    const statements = statementsOf(write, "n".repeat(this.#rng.chance(0.01) ? 600_000 : this.#rng.below(3000)));
    const fromMs = sim.nowMs;
    const format = this.#embedded.hasStarted(node) && this.#rng.chance(0.4) ? "single" : "json";
    const key = this.#rng.chance(0.5) ? `write ${write.number}` : undefined;
    const extras = key === undefined ? {} : { headers: { "idempotency-key": key } };
    const send = async (name: string | null): Promise<Outcome> =>
      format === "single" && this.#embedded.hasStarted(node)
        ? this.#inLibrary((db) => (name === null ? db : db.database(name)).outbox.add(statements, { key }))
        : outcomeOf(await this.#fleet.send(node, name === null ? "/outbox" : `/outbox?db=${name}`, statements, extras));
    const outcome = key === undefined ? await send(database) : await this.#retried(() => send(database));
    if (key !== undefined && outcome.type === "done" && write.kind === "sound")
      this.#repeatable.push({ id: outcome.id, send: () => send(database === null ? null : write.shop.name) });
    sim.line(
      node.name,
      `adds the ${write.kind} write ${write.number} for ${write.shop.name}: ${JSON.stringify(outcome)}`,
    );
    sim.coverage.hit(`outbox: add as ${format}, ${outcome.type}`);
    if (outcome.type === "refused") write.fate = "barred";
    else if (outcome.type === "done")
      duties.set(write.number, { write, isCertain: true, id: outcome.id ?? "", fromMs, untilMs: sim.nowMs });
    else duties.set(write.number, { write, isCertain: false, id: null, fromMs, untilMs: Number.POSITIVE_INFINITY });
  }

  /** After a lost answer, only a confirmation tells more, because a refusal concerns the retry alone. */
  async #retried(send: () => Promise<Outcome>): Promise<Outcome> {
    let outcome = await send();
    for (let left = 3; left > 0 && outcome.type === "unknown"; left--) {
      await this.#fleet.sim.sleep(700);
      const retry = await send();
      if (retry.type === "done") outcome = retry;
    }
    return outcome;
  }

  /** Adds an earlier write again with its key, whatever has become of it. */
  async #repeat(): Promise<void> {
    const [first] = this.#rng.shuffled(this.#repeatable);
    const outcome = await first?.send();
    if (outcome?.type !== "done") return;
    this.#fleet.sim.coverage.hit("outbox: key repeated");
    check(outcome.id === first?.id, "a repeated key returns the first ID", `${first?.id}, then ${outcome.id}`);
  }

  /** Returns null if the device doesn't answer. */
  async status(): Promise<OutboxStatus | null> {
    const reply = await this.#fleet.send(this.node, "/outbox?limit=1000", null);
    if (outcomeOf(reply).type !== "done") return null;
    const status: OutboxStatus = JSON.parse(textOf(reply));
    let { rejected, next } = status;
    while (next !== null) {
      const page = await this.#fleet.send(this.node, `/outbox?limit=1000&after=${next}`, null);
      if (outcomeOf(page).type !== "done") return null;
      const more: OutboxStatus = JSON.parse(textOf(page));
      rejected = [...rejected, ...more.rejected];
      next = more.next;
    }
    return { ...status, rejected };
  }

  /** Repeats a key, and sends one rejected write again or forgets it. */
  async tend(): Promise<void> {
    const { sim } = this.#fleet;
    await this.#repeat();
    const [row] = this.#rng.shuffled((await this.status())?.rejected ?? []);
    const duty = row && this.duties.get(numberOf(row));
    if (row === undefined || duty === undefined) return;
    const { write } = duty;
    const fromMs = sim.nowMs;
    const method = this.#rng.pick(["POST", "DELETE"] as const);
    const reply = await this.#fleet.send(this.node, `/outbox/rejected/${row.id}`, null, { method });
    const { type } = outcomeOf(reply);
    const action = method === "POST" ? "resend" : "forget";
    sim.line(this.node.name, `${action} of write ${write.number}: ${type}`);
    sim.coverage.hit(`outbox: ${action}, ${type}`);
    check(reply.type !== "answer" || reply.status !== 404, "a rejected write stays", `write ${write.number}`);
    if (type === "refused") return;
    if (action === "forget" && type === "done") this.#forgotten(write);
    else if (action === "forget") this.duties.set(write.number, { ...duty, isCertain: false });
    else if (type === "done") this.duties.set(write.number, { ...duty, fromMs, untilMs: sim.nowMs });
    else this.duties.set(write.number, { ...duty, untilMs: Number.POSITIVE_INFINITY });
  }

  /** Only for a settled device, whose duties are those for its rejected writes. */
  async resendAll(): Promise<void> {
    const fromMs = this.#fleet.sim.nowMs;
    await this.#fleet.fetch(this.node, "/outbox/rejected", null, { method: "POST" });
    for (const [number, duty] of this.duties)
      this.duties.set(number, { ...duty, fromMs, untilMs: this.#fleet.sim.nowMs });
  }

  /** Only for a settled device. Its writes aren't barred, because a clone may have them too. */
  async forgetAll(): Promise<void> {
    await this.#fleet.fetch(this.node, "/outbox/rejected", null, { method: "DELETE" });
    this.duties.clear();
    this.#repeatable = [];
  }

  /** Ends the duties for the writes that the device reports as damaged. None of them may have been sent. */
  async forgetDamaged(): Promise<void> {
    this.#repeatable = [];
    for (const { id, code } of (await this.status())?.rejected ?? []) {
      if (code !== "WRITE_DAMAGED") continue;
      await this.#fleet.fetch(this.node, `/outbox/rejected/${id}`, null, { method: "DELETE" });
      for (const duty of this.duties.values()) if (duty.id === id) this.#forgotten(duty.write);
      this.#fleet.sim.coverage.hit("outbox: damage reported");
    }
  }

  #forgotten(write: Write): void {
    this.duties.delete(write.number);
    write.fate = "barred";
  }

  async #inLibrary(call: (db: Database) => Promise<{ readonly id: string }>): Promise<Outcome> {
    const { node } = this;
    const { process } = node;
    let outcome: Outcome | null = null;
    const running = this.#embedded
      .run(node, (db) =>
        call(db).then(
          ({ id }): Outcome => ({ type: "done", id }),
          ({ code }): Outcome => ({ type: code === "OUTCOME_UNKNOWN" ? "unknown" : "refused" }),
        ),
      )
      .then((result) => {
        outcome = result;
      });
    while (outcome === null && node.process === process) await Promise.race([running, this.#fleet.sim.sleep(100)]);
    return outcome ?? { type: "unknown" };
  }
}
