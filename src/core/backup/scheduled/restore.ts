import { done, failed, messageOf, type Outcome } from "../../base/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import {
  type Clock,
  delay,
  type Gunzip,
  type Logger,
  type Timers,
  type TransferTimeout,
  withTransferTimeout,
} from "../../ports/mod.ts";
import { DecryptionError, type IdentityFile } from "../age/mod.ts";
import type { Origin } from "./descent.ts";

/** A checked database file that is not in the log yet. */
export interface CheckedFile {
  /** Replaces the database of the cluster. Resolves to the reason of a failure, or to null. */
  load(): Promise<string | null>;
  drop(): void;
}

export interface RestoredNode {
  /** Whether its log has never changed the database. */
  isEmpty(): boolean;
  isLeader(): boolean;
  hasLeader(): boolean;
  /** Receives and validates a database file. The error says what is wrong with it. */
  check(body: ReadableStream<Uint8Array>): Promise<Outcome<CheckedFile>>;
}

/** The part of a download that is the same for all sources. */
export interface Receiver {
  readonly identity: IdentityFile;
  readonly gunzip: Gunzip;
  readonly check: RestoredNode["check"];
  /** Called with the number of bytes that have arrived. */
  received(bytes: number): void;
  say(text: string): void;
}

/** The backup from which a new cluster is initialized. */
export interface RestoreSource {
  /** The flag that requested the restore, without its hyphen. */
  readonly flag: string;
  /** The location as shown in log lines. */
  readonly name: string;
  /** Timeout for the download, or null for none. */
  readonly timeout: TransferTimeout | null;
  /** Whether the cluster starts empty if the download fails. */
  readonly continuesOnFailure: boolean;
  /** Null before the download. */
  readonly origin: Origin | null;
  /** Passes the database file to the receiver. Returns an error if the backup is invalid, and rejects if the download fails. */
  download(receiver: Receiver, signal: AbortSignal): Promise<Outcome<CheckedFile>>;
}

interface RestorePorts {
  readonly identity: IdentityFile;
  readonly gunzip: Gunzip;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly log: Logger;
  readonly metrics: Pick<Metrics, "downloader" | "store">;
  /** Aborted when the node begins to stop. */
  readonly signal: AbortSignal;
}

const module = "downloader";
const pollMs = 20;
/** Minimum time to wait for the leader's copy when the download's duration has no limit. */
const followMsMin = 30_000;

/**
 * Initializes a new cluster from a backup (`-auto-restore`). Every founding member downloads and validates it. The first leader loads it
 * through the log, and the others discard their copies.
 */
export class Restore {
  readonly #source: RestoreSource;
  readonly #node: RestoredNode;
  readonly #ports: RestorePorts;
  #file: CheckedFile | null = null;
  /** Timeout for the leader's copy to arrive. */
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

  /** Downloads and validates the database if the node is empty. After an error, the node must not bootstrap a cluster. */
  async prepare(): Promise<Outcome<null>> {
    const { flag, name, timeout, continuesOnFailure } = this.#source;
    const { clock, metrics, signal } = this.#ports;
    if (!this.#node.isEmpty()) {
      this.#say(`${flag} requested, but this node has data already: skipped`);
      return done(null);
    }
    const beganMs = clock.monotonicMs();
    const invalid = (fault: string): Outcome<null> => failed(`failed to preload ${flag} data: ${name}: ${fault}`);
    try {
      const file = await this.#download();
      if (!file.ok) return invalid(file.error);
      this.#file = file.value;
      this.#followMsMax =
        timeout?.of === "duration" ? timeout.limitMs : Math.max(followMsMin, 2 * (clock.monotonicMs() - beganMs));
      metrics.downloader.num_downloads_ok++;
      return done(null);
    } catch (error) {
      if (error instanceof DecryptionError) return invalid(error.message);
      metrics.downloader.num_downloads_fail++;
      const fault = `failed to download ${flag} file: ${name}: ${messageOf(error)}`;
      if (!continuesOnFailure || signal.aborted) return failed(fault);
      this.#say(`${fault}, continuing with node startup anyway`);
      return done(null);
    }
  }

  #download(): Promise<Outcome<CheckedFile>> {
    const { timeout } = this.#source;
    const { signal } = this.#ports;
    if (timeout === null) return this.#source.download(this.#receiver(), signal);
    return withTransferTimeout(this.#ports, timeout, async ({ signal: limit, received }) => {
      try {
        return await this.#source.download(this.#receiver(received), AbortSignal.any([signal, limit]));
      } catch (error) {
        if (!limit.aborted) throw error;
        const what = timeout.of === "duration" ? "it took longer than" : "nothing arrived for";
        throw new Error(`${what} ${timeout.limitMs / 1000} s`, { cause: error });
      }
    });
  }

  #receiver(progressed?: () => void): Receiver {
    const { downloader } = this.#ports.metrics;
    return {
      identity: this.#ports.identity,
      gunzip: this.#ports.gunzip,
      check: (body) => this.#node.check(body),
      received: (bytes) => {
        downloader.download_bytes += bytes;
        progressed?.();
      },
      say: (text) => this.#say(text),
    };
  }

  /**
   * Loads the database if this node is the first leader. Otherwise keeps its copy until the data arrives, in case that leader fails first.
   * "received" means that another node has restored the database.
   */
  async finish(): Promise<"loaded" | "received" | "empty"> {
    const { timers, signal, metrics } = this.#ports;
    const file = this.#file;
    if (file === null) return "empty";
    this.#file = null;
    for (let followedMs = 0; !signal.aborted;) {
      if (this.#node.isLeader() && this.#node.isEmpty()) return (await this.#load(file)) ? "loaded" : "empty";
      if (this.#node.hasLeader()) followedMs += pollMs;
      if (!this.#node.isEmpty() || followedMs > this.#followMsMax) {
        metrics.store.num_auto_restores_skipped++;
        this.#say(`${this.#source.flag} skipped: another node leads the cluster`);
        break;
      }
      await delay(timers, pollMs, signal);
    }
    file.drop();
    return this.#node.isEmpty() ? "empty" : "received";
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
