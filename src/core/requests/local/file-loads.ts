import { present } from "../../base/mod.ts";
import type { ConnectionInfo, RuntimePorts, Timers } from "../../ports/mod.ts";
import type { Refusal } from "../../service/mod.ts";
import type { KeyGate } from "./deduplication-hooks.ts";
import { type LoadCaller, NamedLoads, type StatementRunner } from "./named-loads.ts";
import type { RequestContext } from "./request-context.ts";
import { type HeldUpload, loadTimeout, type UploadOutcome, UploadTask } from "./upload-task.ts";

/** The part of named database management that loads depend on. */
interface DatabaseDuties {
  /** Enables named databases once all members support them. Returns the refusal otherwise. */
  use(): Promise<Refusal | null>;
  /** Starts to free unreferenced pages. */
  sweep(): void;
  /** Called after a file has replaced a named database, or all databases. */
  replaced(database?: string): void;
}

/** Replaces databases by uploaded SQLite files. A file is verified first, and installed once running long writes have ended. */
export class FileLoads {
  readonly #host: RequestContext;
  readonly #keys: KeyGate;
  readonly #timers: Timers;
  readonly named: NamedLoads;
  /** Set once the node is fully constructed. */
  databases: DatabaseDuties | null = null;

  constructor(
    host: RequestContext,
    local: StatementRunner,
    keys: KeyGate,
    ports: Pick<RuntimePorts, "timers" | "entropy">,
  ) {
    this.#timers = ports.timers;
    this.#host = host;
    this.#keys = keys;
    this.named = new NamedLoads(local, this, host.writeLock, ports.entropy);
  }

  /** Replaces one named database, or all databases if none is named. Only the leader can. */
  async load(body: ReadableStream<Uint8Array>, caller: LoadCaller, database?: string): Promise<UploadOutcome> {
    const { cluster, metrics } = this.#host;
    // Refuse early, instead of after receiving and verifying the whole file.
    if (cluster.role !== "leader") return { type: "refused", reason: "no-leader" };
    const end = await (database === undefined ? this.upload(body, caller) : this.named.load(database, body, caller));
    if (end.type === "installed") metrics.store.num_loads++;
    if (end.type === "installed" && database !== undefined) this.databases?.replaced(database);
    return end;
  }

  async upload(body: ReadableStream<Uint8Array>, caller: LoadCaller): Promise<UploadOutcome> {
    const checked = await this.check(body, caller);
    return checked.type === "held" ? this.install(checked, caller) : checked;
  }

  /** Replaces all databases with a verified file. If it contains named databases, all members must support them first. */
  async install(held: HeldUpload, caller?: LoadCaller): Promise<UploadOutcome> {
    const end = await this.afterWrites(() => this.#replaceAll(held, caller?.waitMsMax), caller);
    if (end === loadTimeout) held.drop();
    return end;
  }

  async #replaceAll(held: HeldUpload, waitMsMax?: number): Promise<UploadOutcome> {
    if (!held.hasDatabases) return held.install(waitMsMax).finally(() => this.databases?.replaced());
    const databases = present(this.databases, "the node has all its parts");
    const refusal = await databases.use();
    if (refusal !== null) {
      held.drop();
      return refusal.type === "text" ? refusal : { type: "refused", reason: "no-leader" };
    }
    const end = await held.install(waitMsMax);
    databases.sweep();
    databases.replaced();
    return end;
  }

  /** Calls `install` after the writes that a file must not overtake: those that it may already contain, and long ones. */
  async afterWrites(
    install: () => Promise<UploadOutcome>,
    caller?: LoadCaller,
    database?: string,
  ): Promise<UploadOutcome> {
    const endLoad = this.#keys.loads.begin(database);
    const provisionalWrites = this.#keys.provisionalWrites(database);
    const longWrites = Promise.withResolvers<void>();
    const turn = this.#host.longWrites.after(database, () => longWrites.resolve());
    if (turn.isWaiting || provisionalWrites.length > 0) caller?.onWait?.();
    if (await this.isInTime(Promise.all([longWrites.promise, ...provisionalWrites]), caller))
      return install().finally(endLoad);
    turn.leave();
    endLoad();
    return loadTimeout;
  }

  /** Waits for a load's turn. Returns false if its `timeout` expires first. */
  isInTime(turn: Promise<unknown>, caller?: LoadCaller): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const waitMsMax = caller?.waitMsMax;
    const cancelTimer = waitMsMax === undefined ? undefined : this.#timers.after(waitMsMax, () => resolve(false));
    return Promise.race([promise, turn.then(() => true)]).finally(cancelTimer);
  }

  /** Receives and verifies a database file, and holds it until `install` or `drop`. */
  check(
    body: ReadableStream<Uint8Array>,
    caller: ConnectionInfo,
    checkMsMax = () => 0,
    database: string | null = null,
  ): Promise<HeldUpload | UploadOutcome> {
    return new UploadTask(this.#host, caller, checkMsMax, database).run(body);
  }
}
