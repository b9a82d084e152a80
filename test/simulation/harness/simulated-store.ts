import { joinBytes } from "../../../src/core/base/mod.ts";
import {
  type HttpClient,
  HttpClientError,
  type HttpClientRequest,
  type HttpClientResponse,
} from "../../../src/core/ports/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { wallStartMs } from "./simulated-node.ts";
import { type Simulation, Violation } from "./simulation.ts";
import type { Thread } from "./thread.ts";

/** Speed and faults of the store. */
export interface StoreRates {
  readonly delayMs: number;
  /** Probability that a request does nothing, and that it is carried out but not answered. */
  readonly refusedChance: number;
  readonly lostChance: number;
  /** Probability that an upload of changes gets the status 403. Unlike after the other faults, a node does not retry the request. */
  readonly deniedChance?: number;
  /** Whether the bucket refuses to replace an object, until the disasters begin, whose takeovers need that right. */
  readonly isWriteOnce?: boolean;
}

interface StoredObject {
  readonly bytes: Uint8Array;
  readonly updatedMs: number;
  readonly metadata: object;
}

interface Answer {
  readonly status: number;
  readonly body: Uint8Array | object;
}

const none: Answer = { status: 404, body: {} };

/** Google Cloud Storage with one bucket, as far as nodes use its API, and the service that gives them tokens. */
export class SimulatedStore {
  readonly objects = new Map<string, StoredObject>();
  /** When each object was last stored and removed, in the simulation's time. */
  readonly uploadedMs = new Map<string, number>();
  readonly removedMs = new Map<string, number>();
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #rates: StoreRates;
  /** End of the store's absence. */
  #awayUntilMs = 0;
  areFaultsOver = false;
  isWriteOnce: boolean;
  /** Receives what is sent to the host `hooks`. */
  hook: (body: Uint8Array) => void = () => undefined;

  constructor(sim: Simulation, rates: StoreRates) {
    this.#sim = sim;
    this.#rng = sim.rng("store");
    this.#rates = rates;
    this.isWriteOnce = rates.isWriteOnce === true;
  }

  /** Makes the store unreachable for some time. */
  leave(ms: number): void {
    this.#sim.line("store", `is away for ${Math.round(ms)} ms`);
    this.#sim.coverage.hit("store away");
    this.#awayUntilMs = this.#sim.nowMs + ms;
  }

  endFaults(): void {
    this.areFaultsOver = true;
    this.#awayUntilMs = 0;
  }

  /** Returns the client of one process. */
  clientOf(main: Thread): HttpClient {
    return {
      request: (request, signal) =>
        new Promise((resolve, reject) => {
          const sent = { ...request, body: copyOf(request) };
          const chance = (probability: number): boolean => !this.areFaultsOver && this.#rng.chance(probability);
          const isRefused = chance(this.#rates.refusedChance);
          const isLost = chance(this.#rates.lostChance);
          const fail = (code: "reset" | "connect-refused" | "aborted"): void =>
            reject(new HttpClientError(code, `the store: ${code}`));
          signal.addEventListener("abort", () => fail("aborted"));
          // A request arrives even if its sender ends.
          this.#sim.after(this.#delay(), () => {
            const isAway = this.#sim.nowMs < this.#awayUntilMs;
            const answer = isAway || isRefused ? null : this.#answer(sent);
            const date = new Date(wallStartMs + this.#sim.nowMs);
            if (answer !== null && isLost) this.#sim.coverage.hit("answer of the store lost");
            main.at(this.#sim.nowMs + this.#delay(), () => {
              if (answer === null) fail("connect-refused");
              else if (isLost) fail("reset");
              else resolve(responseOf(answer, date));
            });
          });
        }),
    };
  }

  #delay(): number {
    return this.#rates.delayMs * this.#rng.random();
  }

  #answer({ method, url, headers, body }: Omit<HttpClientRequest, "body"> & { readonly body: Uint8Array }): Answer {
    const { hostname, pathname, searchParams: query } = new URL(url);
    if (hostname === "hooks") {
      this.hook(body);
      return { status: 200, body: {} };
    }
    if (pathname.endsWith("/token")) return { status: 200, body: { access_token: "token", expires_in: 3600 } };
    const [, area, key = ""] = /^(\/upload)?\/storage\/v1\/b\/replica\/o(?:\/(.*))?$/.exec(pathname) ?? [];
    const name = decodeURIComponent(key);
    if (method === "POST" && area !== undefined) return this.#put(body, query.get("ifGenerationMatch") === "0");
    if (method === "GET" && name === "") return this.#list(query.get("prefix") ?? "");
    const object = this.objects.get(name);
    if (object === undefined) return none;
    if (method === "DELETE") {
      this.objects.delete(name);
      this.removedMs.set(name, this.#sim.nowMs);
      this.#sim.detail("store", `removes ${name}`);
      this.#sim.coverage.hit("file of the replica removed");
      return { status: 204, body: {} };
    }
    if (query.get("alt") !== "media") return { status: 200, body: describe(name, object) };
    const [, from = "0", to = ""] = /^bytes=(\d+)-(\d*)$/.exec(headers.range ?? "") ?? [];
    return { status: 200, body: object.bytes.slice(Number(from), to === "" ? undefined : Number(to) + 1) };
  }

  /** Stores the second part of a body whose first part describes it. */
  #put(body: Uint8Array, isNew: boolean): Answer {
    const text = Buffer.from(body.buffer, body.byteOffset, body.length).toString("latin1");
    const descriptionAt = text.indexOf("\r\n\r\n") + 4;
    const descriptionEnd = text.indexOf("\r\n--", descriptionAt);
    const contentAt = text.indexOf("\r\n\r\n", descriptionEnd) + 4;
    const contentEnd = text.lastIndexOf("\r\n--");
    if (descriptionAt < 4 || contentAt < 4) throw new Violation("uploads fit into one request", text.slice(0, 200));
    const { name, metadata } = JSON.parse(text.slice(descriptionAt, descriptionEnd));
    const { deniedChance } = this.#rates;
    if (deniedChance !== undefined && !this.areFaultsOver && name.includes("/ltx/0/") && this.#rng.chance(deniedChance))
      return { status: 403, body: {} };
    if (isNew && this.objects.has(name)) {
      if (name.includes("/ltx/0/")) this.#sim.coverage.hit("name of a file taken");
      return { status: 412, body: {} };
    }
    if (this.isWriteOnce && this.objects.has(name)) {
      this.#sim.coverage.hit("store refuses to overwrite");
      return { status: 403, body: {} };
    }
    const object = { bytes: body.slice(contentAt, contentEnd), updatedMs: this.#sim.nowMs, metadata };
    this.objects.set(name, object);
    this.uploadedMs.set(name, this.#sim.nowMs);
    const level = /\/ltx\/(\d)\//.exec(name)?.[1];
    if (level !== undefined) this.#sim.coverage.hit(`file of level ${level} shipped`);
    this.#sim.detail("store", `has ${name}`);
    return { status: 200, body: describe(name, object) };
  }

  #list(prefix: string): Answer {
    const items = [...this.objects]
      .filter(([name]) => name.startsWith(prefix) && !name.slice(prefix.length).includes("/"))
      .sort(([left], [right]) => (left < right ? -1 : 1))
      .map(([name, object]) => describe(name, object));
    return { status: 200, body: { items } };
  }
}

function describe(name: string, { bytes, updatedMs, metadata }: StoredObject): object {
  return { name, size: `${bytes.length}`, updated: new Date(wallStartMs + updatedMs).toISOString(), metadata };
}

function copyOf({ body }: HttpClientRequest): Uint8Array {
  if (body !== null && !(body instanceof Uint8Array)) throw new Violation("uploads fit into one request", "a stream");
  return joinBytes(body === null ? [] : [body]);
}

function responseOf({ status, body }: Answer, date: Date): HttpClientResponse {
  const bytes = body instanceof Uint8Array ? body : new TextEncoder().encode(JSON.stringify(body));
  const stream = new ReadableStream<Uint8Array>({
    start(controller) {
      if (bytes.length > 0) controller.enqueue(bytes);
      controller.close();
    },
  });
  const headers = new Map([
    ["x-goog-generation", "1"],
    ["date", date.toUTCString()],
  ]);
  return { status, statusText: "", headers, body: stream };
}
