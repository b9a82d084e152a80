import type { EpochHistory } from "../checks/epoch-history.ts";
import type { Inspector } from "../checks/inspector.ts";
import {
  type Action,
  type Client,
  type Epoch,
  never,
  rowsOf,
  type Span,
  type Workload,
  type WorkloadContext,
} from "./workload-context.ts";

/** The content that a loaded database needs for all workloads. */
export interface ImageSource {
  /** Returns the SQL that creates the database with this number. */
  setup(epoch: Epoch): readonly string[];
  readonly audits: readonly string[];
  loaded(epoch: Epoch, span: Span, by: string): void;
}

const uploadChunkBytes = 60_000;

/** Databases as files and text, saved by backups and loaded by /db/load and /boot. Also checkpoints and audits. */
export class Images implements Workload {
  readonly #context: WorkloadContext;
  readonly #inspector: Inspector;
  readonly #epochs: EpochHistory;
  readonly #source: ImageSource;
  readonly audits = [];

  constructor(context: WorkloadContext, inspector: Inspector, epochs: EpochHistory, source: ImageSource) {
    this.#context = context;
    this.#inspector = inspector;
    this.#epochs = epochs;
    this.#source = source;
  }

  setup(): readonly string[] {
    return [];
  }

  readonly actions: readonly Action[] = [
    { name: "backup", weight: 1.5, run: (client) => this.#backup(client) },
    { name: "load", weight: 0.7, run: (client) => this.#load(client) },
    { name: "bad load", weight: 0.3, run: (client) => this.#badLoad(client) },
    { name: "snapshot", weight: 2, run: (client) => this.#snapshot(client) },
    { name: "audit", weight: 2, run: (client) => this.audit(client) },
    { name: "integrity", weight: 1, run: (client) => this.integrity(client) },
  ];

  judge(): void {
    this.#epochs.judge();
  }

  /** Runs every audit in one read. Returns false if there was no answer. */
  async audit(client: Client): Promise<boolean> {
    const { audits } = this.#source;
    const reply = await client.query(audits.map((sql) => [sql]));
    if (reply.outcome !== "done") return false;
    for (const [at, audit] of audits.entries()) {
      const value = rowsOf(reply.results[at], audit)[0]?.[0];
      this.#context.check(value === 0, "every snapshot is consistent", `${audit} gives ${value}`);
    }
    return true;
  }

  async integrity(client: Client): Promise<boolean> {
    const reply = await client.query([["SELECT * FROM pragma_integrity_check"]]);
    if (reply.outcome !== "done") return false;
    const output = rowsOf(reply.results[0], "an integrity check")[0]?.[0];
    this.#context.check(output === "ok", "databases are sound", String(output));
    return true;
  }

  async #backup(client: Client): Promise<void> {
    const { rng, context } = client;
    const how = rng.pick(["", "fmt=delete", "vacuum", "fmt=sql"]);
    const target = `/db/backup${how === "" ? "" : `?${how}`}${how === "fmt=sql" ? "&db=(default)" : ""}`;
    const reply = await client.send({ method: "GET", target, pauseMs: rng.pick([0, 0, 50]), waitMsMax: 20_000 });
    if (reply.type !== "answer" || reply.status !== 200) return;
    const { audits } = this.#source;
    if (how === "fmt=sql") this.#inspector.checkText(new TextDecoder().decode(reply.body), audits, target);
    else this.#inspector.checkFile(reply.body, audits, target);
    context.sim.coverage.hit(`backup ${how === "" ? "binary" : how}`);
  }

  async #load(client: Client): Promise<void> {
    const { rng, context } = client;
    const epoch = context.freshEpoch();
    const pageSize = rng.pick([1024, 4096, 8192, 65_536, 512, 512]);
    const image = this.#inspector.make(pageSize, this.#source.setup(epoch));
    if (rng.chance(0.3)) {
      // A file in WAL mode.
      image[18] = 2;
      image[19] = 2;
    }
    const isBoot = rng.chance(0.3);
    context.sim.line(client.name, `${isBoot ? "boots" : "loads"} database ${epoch} with pages of ${pageSize} bytes`);
    const calledAt = context.tick();
    context.leaderFaults().tempt();
    const reply = await client.send({
      method: "POST",
      target: isBoot ? "/boot" : "/db/load",
      headers: { "content-type": "application/octet-stream" },
      body: chunksOf(image),
      waitMsMax: rng.pick([100, 20_000, 20_000, 20_000]),
    });
    const text = reply.type === "answer" ? new TextDecoder().decode(reply.body) : "";
    const isDone = reply.type === "answer" && reply.status === 200 && !text.includes("error");
    if (reply.type === "refused" || (reply.type === "answer" && !isDone && isRefusal(text))) return;
    const span = { calledAt, returnedAt: isDone ? context.tick() : never };
    this.#epochs.loaded(epoch, span);
    this.#source.loaded(epoch, span, client.name);
    context.sim.coverage.hit(isDone ? `load of ${pageSize}-byte pages` : "load of unknown outcome");
  }

  /** Loads a file that is no database or is damaged. The node must refuse it. */
  async #badLoad(client: Client): Promise<void> {
    const { rng, context } = client;
    const image = this.#inspector.make(4096, this.#source.setup(0));
    const isCut = rng.chance(0.5);
    if (isCut) image.fill(0xff, 4096, 6000);
    const body = isCut ? image : image.subarray(0, image.length - 5_000);
    const reply = await client.send({ method: "POST", target: "/db/load", body: chunksOf(body), waitMsMax: 20_000 });
    if (reply.type !== "answer") return;
    const text = new TextDecoder().decode(reply.body);
    context.check(reply.status !== 200, "a broken database is refused", `${reply.status} ${text}`);
    context.sim.coverage.hit("broken image refused");
  }

  async #snapshot(client: Client): Promise<void> {
    client.context.leaderFaults().tempt();
    const reply = await client.send({ method: "POST", target: "/snapshot", waitMsMax: 20_000 });
    if (reply.type === "answer" && reply.status === 200) client.context.sim.coverage.hit("snapshot taken");
  }
}

/** Returns whether a text says that nothing was done. */
const isRefusal = (text: string): boolean => !text.includes("unknown") && !text.includes("leadership lost");

function chunksOf(bytes: Uint8Array<ArrayBuffer>): readonly Uint8Array<ArrayBuffer>[] {
  const chunks: Uint8Array<ArrayBuffer>[] = [];
  for (let from = 0; from < bytes.length; from += uploadChunkBytes)
    chunks.push(bytes.slice(from, from + uploadChunkBytes));
  return chunks;
}
