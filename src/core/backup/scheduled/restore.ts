import { done, failed, messageOf, type Outcome } from "../../base/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import { type Clock, delay, type Logger, type Timers } from "../../ports/mod.ts";

/** A checked database file that is not in the log yet. */
export interface CheckedFile {
  /** Replaces the database of the cluster. Resolves to the reason of a failure, or to null. */
  load(): Promise<string | null>;
  drop(): void;
}

/** The node that begins with a backup. */
export interface RestoredNode {
  /** Whether its log has never changed the database. */
  isEmpty(): boolean;
  isLeader(): boolean;
  hasLeader(): boolean;
  /** Receives and checks a database file. The error says what is wrong with it. */
  check(body: ReadableStream<Uint8Array>): Promise<Outcome<CheckedFile>>;
}

/** The part of a download that is the same for all sources. */
export interface Receiver {
  readonly check: RestoredNode["check"];
  /** Called with the number of bytes that have arrived. */
  received(bytes: number): void;
  say(text: string): void;
}

/** The copy of a database with which a new cluster begins. */
export interface RestoreSource {
  /** The flag that asks for it, without its hyphen. */
  readonly flag: string;
  /** The place for log lines. */
  readonly name: string;
  /** Limit for the whole download. Null: none. */
  readonly timeoutMs: number | null;
  /** Whether the cluster begins empty if the download fails. */
  readonly continuesOnFailure: boolean;
  /** Passes the database file to the receiver. The error is a fault of the copy. Rejects if the download fails. */
  download(receiver: Receiver, signal: AbortSignal): Promise<Outcome<CheckedFile>>;
}

export interface RestorePorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  readonly metrics: Pick<Metrics, "downloader" | "store">;
  /** Aborted when the node begins to stop. */
  readonly signal: AbortSignal;
}

const module = "downloader";
const pollMs = 20;
/** Shortest time in which a leader's copy is waited for if the download has no limit. */
const followMsMin = 30_000;

/**
 * Restores the database with which a new cluster begins (`-auto-restore`). Every founder downloads and checks it. The first
 * leader loads it through the log, and the others drop theirs.
 */
export class Restore {
  readonly #source: RestoreSource;
  readonly #node: RestoredNode;
  readonly #ports: RestorePorts;
  #file: CheckedFile | null = null;
  /** Longest wait for the leader's copy. */
  #followMsMax = 0;

  constructor(source: RestoreSource, node: RestoredNode, ports: RestorePorts) {
    this.#source = source;
    this.#node = node;
    this.#ports = ports;
  }

  /** Whether a database is ready to be loaded. */
  get hasFile(): boolean {
    return this.#file !== null;
  }

  /** Downloads and checks the database if the node is empty. The node must not found a cluster after an error. */
  async prepare(): Promise<Outcome<null>> {
    const { flag, name, timeoutMs, continuesOnFailure } = this.#source;
    const { clock, timers, metrics, signal } = this.#ports;
    if (!this.#node.isEmpty()) {
      this.#say(`${flag} requested, but this node has data already: skipped`);
      return done(null);
    }
    const limit = new AbortController();
    const cancel = timeoutMs === null ? () => undefined : timers.after(timeoutMs, () => limit.abort());
    const beganMs = clock.monotonicMs();
    try {
      const file = await this.#source.download(this.#receiver, AbortSignal.any([signal, limit.signal]));
      if (!file.ok) return failed(`failed to preload ${flag} data: ${name}: ${file.error}`);
      this.#file = file.value;
      this.#followMsMax = timeoutMs ?? Math.max(followMsMin, 2 * (clock.monotonicMs() - beganMs));
      metrics.downloader.num_downloads_ok++;
      return done(null);
    } catch (error) {
      metrics.downloader.num_downloads_fail++;
      const reason = limit.signal.aborted ? `it took longer than ${(timeoutMs ?? 0) / 1000} s` : messageOf(error);
      const fault = `failed to download ${flag} file: ${name}: ${reason}`;
      if (!continuesOnFailure || signal.aborted) return failed(fault);
      this.#say(`${fault}, continuing with node startup anyway`);
      return done(null);
    } finally {
      cancel();
    }
  }

  get #receiver(): Receiver {
    const { downloader } = this.#ports.metrics;
    return {
      check: (body) => this.#node.check(body),
      received: (bytes) => {
        downloader.download_bytes += bytes;
      },
      say: (text) => this.#say(text),
    };
  }

  /**
   * Loads the database if this node is the first leader. Otherwise waits until the data arrives, in case that leader fails
   * before. Returns whether the database is there, from this node or from another.
   */
  async finish(): Promise<boolean> {
    const { timers, signal, metrics } = this.#ports;
    const file = this.#file;
    if (file === null) return false;
    this.#file = null;
    for (let followedMs = 0; !signal.aborted; ) {
      if (this.#node.isLeader() && this.#node.isEmpty()) return this.#load(file);
      if (this.#node.hasLeader()) followedMs += pollMs;
      if (!this.#node.isEmpty() || followedMs > this.#followMsMax) {
        metrics.store.num_auto_restores_skipped++;
        this.#say(`${this.#source.flag} skipped: another node leads the cluster`);
        break;
      }
      await delay(timers, pollMs, signal);
    }
    file.drop();
    return !this.#node.isEmpty();
  }

  async #load(file: CheckedFile): Promise<boolean> {
    const { flag, name } = this.#source;
    const { store } = this.#ports.metrics;
    const fault = await file.load();
    if (fault === null) store.num_auto_restores++;
    else store.num_auto_restores_failed++;
    this.#say(fault === null ? `restored ${name}` : `failed to load ${flag} data: ${fault}`);
    return fault === null;
  }

  #say(text: string): void {
    this.#ports.log.log(module, text);
  }
}
