import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { lacksAbility, type NodeAddress } from "../../peers/wire/mod.ts";
import { delay, FileError, type Files, type Logger, readText, replaceText, type Timers } from "../../ports/mod.ts";

/** Delay before each attempt. The first one lets followers receive the entries that are about to be compacted. */
const pauseMs = 250;
const askMsMax = 2_000;
/** Persists `#completed`, so that a node doesn't repeat the last erasure at every start. */
const fileName = "erased";

type ErasingHost = Pick<NodeHost, "cluster" | "store" | "network" | "eraser" | "isOpen">;

interface ErasurePorts {
  readonly timers: Timers;
  readonly files: Files;
  readonly log: Logger;
  /** The data directory. */
  readonly dir: string;
  /** Aborted when the node begins to stop. */
  readonly stopping: AbortSignal;
}

/** Erases dropped databases from this node's files whenever the cluster settings ask for it, even after a long time offline. */
export class NodeErasure {
  readonly #host: ErasingHost;
  readonly #ports: ErasurePorts;
  /** The last `ClusterSettings.erasure` that this node has completed. It may belong to a history that the node has given up since. */
  #completed = logIndex(0);
  #isWatching = false;
  #isRunning = false;

  constructor(host: ErasingHost, ports: ErasurePorts) {
    this.#host = host;
    this.#ports = ports;
    host.cluster.watch(() => this.#watch());
  }

  /** The last erasure that this node has completed in its present history. */
  get through(): LogIndex {
    return this.#isWatching && this.#completed <= this.#newest ? this.#completed : logIndex(0);
  }

  /** Whether this node has completed the newest erasure that it knows of. */
  get isDone(): boolean {
    return this.through === this.#newest;
  }

  get #newest(): LogIndex {
    return this.#host.store.settings.current.erasure ?? logIndex(0);
  }

  /** Returns why some member has not completed the latest erasure, or null if all have. */
  async unfinished(): Promise<string | null> {
    const { cluster, store } = this.#host;
    const { erasure = logIndex(0) } = store.settings.current;
    if (!this.isDone) return "this node is still erasing its files";
    const faults = await Promise.all(cluster.others.map((member) => this.#ask(member, erasure)));
    return faults.find((fault) => fault !== null) ?? null;
  }

  async #ask(member: NodeAddress, erasure: LogIndex): Promise<string | null> {
    const result = await this.#host.network.call(member.address, "erased", {}, { timeoutMs: askMsMax });
    if (result.type === "failed" && result.error.type === "unsupported") return lacksAbility(member);
    if (result.type !== "answered") return `node ${member.id} at ${member.address} does not answer`;
    return result.value.through < erasure ? `node ${member.id} is still erasing its files` : null;
  }

  /** Starts watching the settings at the first cluster event, by which time the store exists. */
  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#withFile((path) => {
      this.#completed = logIndex(Number(/^\d{1,15}/.exec(readText(this.#ports.files, path) ?? "") ?? 0));
    });
    this.#host.store.settings.watch(() => void this.#run());
    void this.#run();
  }

  async #run(): Promise<void> {
    const { store, eraser } = this.#host;
    const { timers, files, log, stopping } = this.#ports;
    const newest = (): LogIndex => store.settings.current.erasure ?? this.#completed;
    if (this.#isRunning) return;
    this.#isRunning = true;
    // Compare for inequality, because the saved index may be ahead of a log that was repaired or replaced.
    for (let erasure = newest(); erasure !== this.#completed; erasure = newest()) {
      do await delay(timers, pauseMs, stopping);
      while (!stopping.aborted && !(this.#host.isOpen && (await eraser.eraseLog(erasure))));
      while (!stopping.aborted && !(await eraser.eraseRows()));
      if (stopping.aborted) return;
      if (!this.#removeReplacedCopy()) continue;
      this.#completed = erasure;
      this.#withFile((path) => replaceText(files, path, `${erasure}\n`, "unsynced"));
      log.log("store", `the databases that were dropped before entry ${erasure} are erased from this node's files`);
    }
    this.#isRunning = false;
  }

  /** That copy may contain the dropped databases. Returns false if it is still there. */
  #removeReplacedCopy(): boolean {
    const { files, dir, log } = this.#ports;
    const path = `${dir}/replaced.sqlite`;
    try {
      if (!files.exists(path)) return true;
      files.remove(path);
      files.syncDir(dir);
      log.log("store", `${path} is deleted, because it may contain databases that have to be erased`);
      return true;
    } catch (error) {
      if (error instanceof FileError) return false;
      throw error;
    }
  }

  /** Ignores file errors, since at worst the node repeats an erasure. */
  #withFile(use: (path: string) => void): void {
    try {
      use(`${this.#ports.dir}/${fileName}`);
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
    }
  }
}
