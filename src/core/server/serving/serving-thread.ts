import type { HttpConfig } from "../../api/http/mod.ts";
import type { RequestOrigin } from "../../auth/mod.ts";
import { type LogIndex, present } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { addChanges } from "../../metrics/mod.ts";
import type { AcceptGuest, HttpApp, HttpsOptions, RuntimePorts, WorkerHandle } from "../../ports/mod.ts";
import type { Caller, ReadLevel, RequestOptions, Service, ServiceCall } from "../../service/mod.ts";
import { kindOfCode } from "../../sql/kinds/mod.ts";
import type { BaseShape } from "../../storage/pages/mod.ts";
import type { MemoryShare } from "../../storage/work/mod.ts";
import { ringEnd } from "./commit-ring.ts";
import { guestsOnMain } from "./guest-bridge.ts";
import { type Closing, Link, unpackError } from "./link.ts";
import {
  type GuestEvents,
  type LinkToThread,
  type MainSide,
  type ReadingStart,
  type ReadView,
  readsCell,
  type ServingData,
  type ServingSide,
} from "./messages.ts";
import { answerRelayed } from "./relay.ts";

/** The parts of the node that serving threads call into. */
export interface ServedNode {
  readonly ports: Pick<RuntimePorts, "timers" | "workers">;
  readonly service: Service;
  /** The whole HTTP API, and its settings. */
  readonly app: HttpApp;
  readonly config: HttpConfig;
  readonly acceptGuest: AcceptGuest;
  readonly refusedHandshake: HttpsOptions["refused"];
  /** Returns null while the node refuses reads. */
  host(): NodeHost | null;
  /** Resolves to whether the node could run a linearizable read, and so has every earlier commit. */
  confirm(): Promise<boolean>;
}

const levels: readonly ReadLevel[] = ["none", "weak", "auto", "linearizable"];
const ignore = (): void => undefined;

const callerOf = ({ authorization, remoteAddress }: RequestOrigin, client: Closing): Caller => ({
  authorization,
  remoteAddress,
  isClosed: (evenHalf) => client.isClosed(evenHalf),
});

/** The main thread's side of one serving thread. */
export class ServingThread {
  readonly link: LinkToThread;
  readonly #node: ServedNode;
  readonly #data: ServingData;
  /** The thread's number among the readers of the log. */
  readonly #reader: number;
  readonly #handle: WorkerHandle;
  readonly #requestOptions: RequestOptions[] = [];
  /** Null until the thread has had a view of an open store. */
  #reading: { readonly host: NodeHost; readonly memory: MemoryShare } | null = null;

  /** `exited` gets null after `terminate`. */
  constructor(node: ServedNode, data: ServingData, reader: number, exited: (error: string | null) => void) {
    const { timers, workers } = node.ports;
    this.#node = node;
    this.#data = data;
    this.#reader = reader;
    const guests = guestsOnMain(() => this.link, node.acceptGuest);
    this.link = new Link<MainSide, ServingSide>(
      timers,
      (...sent) => this.#handle.post(...sent),
      this.#methods(guests.methods),
    );
    this.#handle = workers.start("serving", data, {
      message: (batch) => this.link.receive(batch),
      exit: (error) => {
        this.link.close();
        guests.threadEnded();
        this.#reading?.host.pool.memory.end(this.#reading.memory);
        this.#reading?.host.dispatch({ type: "reader-left", reader });
        exited(error);
      },
    });
  }

  terminate(): void {
    this.#handle.terminate();
  }

  /** Adds the thread's counts to those of the node. */
  async count(): Promise<void> {
    const counts = await this.link.call("count", undefined).catch(() => null);
    if (counts === null) return;
    addChanges(this.#node.config.metrics, counts.metrics);
    this.#node.config.registry.addCounts(counts.histograms);
  }

  /** Resolves once the thread reads no snapshot older than `index`. */
  async leaveBefore(index: LogIndex): Promise<void> {
    if (this.#reading !== null) await this.link.call("leaveBefore", { index }).catch(ignore);
  }

  dropVersions(base: BaseShape): void {
    const reading = this.#reading;
    if (reading === null) return;
    const released = (): void =>
      reading.host.dispatch({ type: "reader-released", reader: this.#reader, through: base.index });
    this.link.call("dropVersions", base).then(released, ignore);
  }

  #methods(guests: GuestEvents): MainSide {
    const { service, app, config, ports } = this.#node;
    return {
      ...guests,
      submit: (call, client) => {
        const { body, slot } = call;
        const kind = kindOfCode(call.kindCode);
        if (call.requestOptions !== null) this.#requestOptions[slot] = call.requestOptions;
        const requestOptions = present(this.#requestOptions[slot], "terms are sent with their first call");
        return service.submit({ kind, body, requestOptions } as ServiceCall, callerOf(call, client));
      },
      serve: ({ method, origin, ...call }, client) =>
        Reflect.apply(Reflect.get(service, method), service, [call, callerOf(origin, client)]),
      relay: (request, client) => answerRelayed(app, ports.timers, request, client),
      authorize: async (call) => ({
        decision: (await config.authorizer?.(call, call.permissions, call.database)) ?? "allow",
      }),
      isRevoked: async (origin) => ({ isRevoked: await config.revocations.isRevoked(origin) }),
      userOf: async (origin) => ({ user: await config.userOf(origin) }),
      look: ({ newest }) => this.link.notify("view", this.#view(newest)),
      confirm: async () => ({ isConfirmed: await this.#node.confirm() }),
      answered: (request) => config.answered?.(request),
      statements: ({ rows }) => this.#node.host()?.reported({ type: "statements", rows }),
      queries: (note) => this.#node.host()?.reported({ type: "note", request: null, note }),
      notice: ({ text }) => config.notice(text),
      refusedHandshake: ({ remoteAddress, reason }) => this.#node.refusedHandshake(remoteAddress, reason),
      failed: (error) => config.failed(unpackError(error)),
    };
  }

  #view(known: LogIndex): ReadView {
    const place = { version: Atomics.load(this.#data.versions, readsCell), ringAt: ringEnd(this.#data.ring) };
    const host = this.#node.host();
    if (host === null) return { ...place, levels: [], start: null, frames: [], newest: known };
    const { history } = host.store;
    let start: ReadingStart | null = null;
    if (this.#reading === null) {
      const { wasm: _, ...data } = host.store.readerData();
      start = { data, base: history.base };
      this.#reading = { host, memory: data.memory };
      host.dispatch({ type: "reader-joined", reader: this.#reader, through: history.base.index });
    }
    const now = levels.filter((level) => host.mayReadNow({ level, freshnessMs: 0, freshnessStrict: false }));
    return { ...place, levels: now, start, frames: history.since(known), newest: history.newest };
  }
}
