import type { NodeCredentials } from "../../auth/mod.ts";
import { type LogIndex, messageOf } from "../../base/mod.ts";
import type { NodeHost, OtherReaders } from "../../cluster/host/mod.ts";
import {
  type ClosingTimes,
  delay,
  type HttpServer,
  type PortSharing,
  type RuntimePorts,
  type ServerTls,
} from "../../ports/mod.ts";
import type { BaseShape, EntryFrames } from "../../storage/pages/mod.ts";
import { createCells } from "../../storage/work/mod.ts";
import { createCommitRing, writeCommit } from "./commit-ring.ts";
import {
  type ApiSettings,
  type ListenSettings,
  noDatabasesCell,
  readsCell,
  type ServingData,
  usersCell,
} from "./messages.ts";
import { type ServedNode, ServingThread } from "./serving-thread.ts";

interface ServingThreadsParts extends ServedNode, Pick<ServingData, "polls" | "wasm"> {
  readonly ports: Pick<RuntimePorts, "timers" | "workers" | "peers" | "process">;
  readonly credentials: NodeCredentials;
  readonly count: number;
  readonly api: ApiSettings;
  readonly listen: ListenSettings;
  log(text: string): void;
}

/** The first thread's number among the readers of the log. Later ones count down from it. */
const firstReader = -100;
/** Step count for a slot without a server, so that nobody waits for it while closing. */
const allSteps = 2 ** 30;
/** Retry delay after a replacement thread has failed to start. */
const retryMs = 1_000;
/** Longest wait for an unresponsive thread, when collecting metrics and after the shutdown's grace period. */
const answerMsMax = 1_000;
/** Number of notices remembered for deduplication. Each thread emits a notice once, and the log needs only the first. */
const noticesMax = 1_024;

/** Retry interval and number of attempts for locking the port number. */
const lockIntervalMs = 50;
const lockAttemptsMax = 200;

/**
 * Keeps other nodes from claiming the port until this node's threads listen. Returns a function that unlocks. If another process never
 * releases the lock, startup is only delayed.
 */
async function lockPort({ ports, listen }: ServingThreadsParts): Promise<() => void> {
  const { process: system, timers } = ports;
  for (let attempt = 0; attempt < lockAttemptsMax; attempt++) {
    const unlock = await system.lockName(`quolite-http-${listen.port}`);
    if (unlock !== null) return unlock;
    await delay(timers, lockIntervalMs);
  }
  return () => undefined;
}

/** Threads that all listen on the client port. The kernel distributes the connections among them. */
export class ServingThreads implements HttpServer, OtherReaders {
  readonly #parts: ServingThreadsParts;
  readonly #node: ServedNode;
  readonly #data: ServingData;
  readonly #sharing: Omit<PortSharing, "place">;
  readonly #threads = new Map<number, ServingThread>();
  /** Threads that have started listening. */
  readonly #opened = new WeakSet<ServingThread>();
  #listen: ListenSettings;
  /** Settles once the last thread listens. Renewed certificates wait for that. */
  #listening: Promise<unknown> = Promise.resolve();
  #nextReader = firstReader;
  #isRunning = false;

  private constructor(parts: ServingThreadsParts) {
    const { api, config, count, polls, wasm } = parts;
    const versions = createCells(3);
    const notices = new Set<string>();
    const notice = (text: string): void => {
      if (!notices.has(text)) config.notice(text);
      if (notices.size < noticesMax) notices.add(text);
    };
    this.#parts = parts;
    this.#node = { ...parts, config: { ...config, notice }, host: () => this.#host() };
    this.#listen = parts.listen;
    this.#sharing = {
      connections: createCells(count),
      busyConnections: createCells(count),
      closingSteps: createCells(count).fill(allSteps),
    };
    this.#data = {
      api: { ...api, bodiesBytesMax: Math.max(api.bodyBytesMax, Math.floor(api.bodiesBytesMax / count)) },
      hasUsers: config.authorizer !== null,
      logsRequests: config.answered !== null,
      polls,
      versions,
      ring: createCommitRing(),
      wasm,
    };
    parts.credentials.onChange(() => Atomics.add(versions, usersCell, 1));
  }

  /** Resolves once all threads listen. Rejects, and leaves no thread, if the port is in use or can't be shared. */
  static async start(parts: ServingThreadsParts): Promise<ServingThreads> {
    const threads = new ServingThreads(parts);
    try {
      const started = Array.from({ length: parts.count }, (_, place) => threads.#startThread(place));
      await Promise.all(started.map(({ link }) => link.call("ready", undefined)));
      const unlock = await lockPort(parts);
      try {
        await threads.#claimPort();
        await Promise.all(started.map((thread, place) => threads.#open(thread, place)));
      } finally {
        unlock();
      }
      threads.#isRunning = true;
      return threads;
    } catch (error) {
      await threads.close({ graceMs: 0, noticeMs: 0 });
      throw error;
    }
  }

  get count(): number {
    return this.#threads.size;
  }

  get port(): number {
    return this.#listen.port;
  }

  /** Unlike other servers, this logs a mismatched key instead of throwing, because only the threads can detect it. */
  renewTls(tls: ServerTls, onAccepted?: () => void): void {
    const renew = async (): Promise<void> => {
      await Promise.all([...this.#threads.values()].map(({ link }) => link.call("renewTls", tls)));
      this.#listen = { ...this.#listen, tls };
      onAccepted?.();
    };
    this.#listening = this.#listening
      .then(renew)
      .catch((error) => this.#parts.log(`failed to reload certificates: ${messageOf(error)}`));
  }

  async close(times: ClosingTimes): Promise<void> {
    this.#isRunning = false;
    for (const [place, thread] of this.#threads) if (this.#opened.has(thread)) this.#sharing.closingSteps[place] = 0;
    await this.#askAll(times.graceMs + answerMsMax, async (thread) => {
      await thread.link.call("close", times).catch(() => undefined);
      await thread.count();
    });
    for (const thread of this.#threads.values()) thread.terminate();
  }

  /** Adds the counts of all threads to the node's metrics. */
  measure(): Promise<void> {
    return this.#askAll(answerMsMax, (thread) => thread.count());
  }

  /** Sends the URLs of the members, whose pages may open WebSockets. */
  sendMemberUrls(): void {
    const urls = this.#parts.service.memberUrls();
    for (const { link } of this.#threads.values()) link.notify("members", { urls });
  }

  committed(entries: readonly EntryFrames[], count: number): void {
    // An entry without frames may change the cluster, and with it the consistency levels that the threads may serve.
    if (entries.length !== count || !writeCommit(this.#data.ring, entries)) this.changed();
  }

  changed(): void {
    Atomics.add(this.#data.versions, readsCell, 1);
  }

  settingsChanged(): void {
    Atomics.store(this.#data.versions, noDatabasesCell, Number(!this.#parts.service.usesDatabases(true)));
  }

  async leaveBefore(index: LogIndex): Promise<void> {
    await Promise.all([...this.#threads.values()].map((thread) => thread.leaveBefore(index)));
  }

  dropVersions(base: BaseShape): void {
    for (const thread of this.#threads.values()) thread.dropVersions(base);
  }

  /** Returns the open host, and subscribes these threads to its commits and checkpoints. */
  #host(): NodeHost | null {
    const host = this.#parts.host();
    if (host !== null) host.store.otherReaders = this;
    return host;
  }

  /** Binds the port exclusively for a moment. Otherwise a second node could silently share it and get half of the clients. */
  async #claimPort(): Promise<void> {
    const { host, port } = this.#listen;
    const ignore = (): void => undefined;
    const listener = await this.#parts.ports.peers.listen(
      { host, port, tls: null },
      (socket) => {
        socket.close();
        return { received: ignore, drained: ignore, closed: ignore };
      },
      ignore,
    );
    this.#listen = { ...this.#listen, port: listener.port };
    listener.close();
  }

  #startThread(place: number): ServingThread {
    const thread = new ServingThread(this.#node, this.#data, this.#nextReader--, (error) => {
      this.#threads.delete(place);
      this.#sharing.connections[place] = 0;
      this.#sharing.busyConnections[place] = 0;
      this.#sharing.closingSteps[place] = allSteps;
      if (!this.#isRunning) return;
      this.#parts.log(`serving thread ended, and its connections with it: ${error ?? "terminated"}`);
      if (this.#opened.has(thread)) this.#replace(place);
      else this.#parts.ports.timers.after(retryMs, () => this.#replace(place));
    });
    this.#threads.set(place, thread);
    return thread;
  }

  #open(thread: ServingThread, place: number): Promise<void> {
    const opening = this.#listening.then(async () => {
      this.sendMemberUrls();
      this.settingsChanged();
      await thread.link.call("listen", { ...this.#listen, sharing: { ...this.#sharing, place } });
      this.#opened.add(thread);
    });
    this.#listening = opening.catch(() => undefined);
    return opening;
  }

  #replace(place: number): void {
    if (!this.#isRunning) return;
    const thread = this.#startThread(place);
    this.#open(thread, place).catch((error) => {
      if (this.#isRunning) this.#parts.log(`failed to start a serving thread: ${messageOf(error)}`);
      thread.terminate();
    });
  }

  /** Resolves once all threads have replied, or after `limitMs`. */
  #askAll(limitMs: number, ask: (thread: ServingThread) => Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#parts.ports.timers.after(limitMs, resolve);
      Promise.all([...this.#threads.values()].map(ask)).then(() => {
        cancel();
        resolve();
      });
    });
  }
}
