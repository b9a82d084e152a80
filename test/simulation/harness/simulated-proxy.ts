import type { Fetch } from "../../../src/core/client/http/remote-node.ts";
import type { Rng } from "../../support/rng.ts";
import type { HttpReply, HttpRequest } from "./simulated-http.ts";
import type { Simulation } from "./simulation.ts";

/** The nodes behind a proxy. */
export interface Backends {
  readonly names: readonly string[];
  request(name: string, request: HttpRequest): Promise<HttpReply>;
}

const waitMsMax = 8_000;

/** A load balancer that sends each request to any node, and that resends, delays and duplicates whole requests. */
export class SimulatedProxy {
  readonly #sim: Simulation;
  readonly #backends: Backends;
  readonly #rng: Rng;
  readonly #faultChance: number;
  #held: PromiseWithResolvers<void> | null = null;
  /** Number of requests that are still on their way. */
  inFlight = 0;
  /** The bodies of the requests that were sent twice, of which the client saw only one response. */
  readonly copied: string[] = [];

  constructor(sim: Simulation, backends: Backends) {
    this.#sim = sim;
    this.#backends = backends;
    this.#rng = sim.rng("proxy");
    this.#faultChance = this.#rng.pick([0.05, 0.2, 0.5]);
  }

  /** Until `release`, a request that is resent or duplicated waits for that second copy, so that a disaster can come between the two. */
  hold(): void {
    this.#held ??= Promise.withResolvers();
  }

  release(): void {
    this.#held?.resolve();
    this.#held = null;
  }

  readonly fetch: Fetch = (url, { method, body, signal }) =>
    new Promise((resolve, reject) => {
      const { pathname, search } = new URL(url);
      const post = { method: "POST", body: new TextEncoder().encode(String(body)) } as const;
      const headers = { "content-type": "application/json" };
      const request: HttpRequest = { method: "GET", target: pathname + search, headers, waitMsMax };
      signal?.addEventListener("abort", () => reject(signal.reason));
      const replied = method === "POST" ? this.#disturb({ ...request, ...post }) : this.#forward(request);
      void replied.then((reply) => resolve(responseOf(reply)));
    });

  async #disturb(request: HttpRequest): Promise<HttpReply> {
    const rng = this.#rng;
    if (!rng.chance(this.#held === null ? this.#faultChance : 0.6)) return this.#forward(request);
    const fault = rng.pick(["resent", "duplicated", "delayed", "lost"]);
    this.#sim.coverage.hit(`request ${fault} by the proxy`);
    if (fault === "delayed") return this.#forwardLater(request);
    if (fault !== "lost") this.copied.push(new TextDecoder().decode(request.body as Uint8Array));
    if (fault === "duplicated") void this.#forwardLater(request);
    const first = await this.#forward(request);
    if (fault === "resent") return this.#forwardLater(request);
    return fault === "lost" ? { type: "refused" } : first;
  }

  async #forwardLater(request: HttpRequest): Promise<HttpReply> {
    this.inFlight++;
    await this.#held?.promise;
    await this.#sim.sleep(this.#rng.random() * this.#rng.pick([1, 100, 3_000]));
    this.inFlight--;
    return this.#forward(request);
  }

  async #forward(request: HttpRequest): Promise<HttpReply> {
    const { names } = this.#backends;
    const first = this.#rng.below(names.length);
    let reply: HttpReply = { type: "refused" };
    this.inFlight++;
    for (let tried = 0; tried < names.length && reply.type === "refused"; tried++)
      reply = await this.#backends.request(names[(first + tried) % names.length] ?? "", request);
    this.inFlight--;
    if (reply.type === "answer" && new TextDecoder().decode(reply.body).includes("is for writes younger than"))
      this.#sim.coverage.hit("new ticket offered to a write");
    return reply;
  }
}

const responseOf = (reply: HttpReply): Response =>
  reply.type === "answer"
    ? new Response(reply.body, { status: reply.status })
    : new Response("<html>Bad Gateway</html>", { status: 502, headers: { "content-type": "text/html" } });
