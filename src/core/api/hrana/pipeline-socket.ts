/**
 * The WebSocket subprotocol of quolite's own client, which carries the bodies and statuses of `POST /v3/pipeline`. Unlike
 * in Hrana's subprotocols, the client holds the batons, so a transaction can continue over HTTP or through another node.
 *
 * - The client's first message is its `Authorization` header. The response has the ID 0 and the size limit for messages.
 * - Later messages have requests of the form `ID QUERY\nBODY\n`. The URL's query may be empty. An empty body cancels that ID.
 * - A response is binary: the ID in four bytes, the status in two, and the body. Status 206 marks a part that more follow.
 * - Status 421 means that the request has not run and should be sent over HTTP. Close code 4421 means that for all requests.
 */
import { Reservation } from "../../base/mod.ts";
import type { WebSocketListener, WebSocketMessage, WebSocketPeer } from "../../ports/mod.ts";
import { textOf } from "../../sql/request/mod.ts";
import type { Api, ApiResponse, Bytes } from "../http/mod.ts";
import {
  anonymous,
  Backpressure,
  closing,
  responseBytes,
  type SocketBudgets,
  unreservedBytes,
} from "./socket-limits.ts";
import { accessOf, type HranaContext, submitJson } from "./submit-hrana.ts";

export const pipelineSubprotocol = "quolite-pipeline1";

const messageBytesMax = 32 * 1024;
/** Twice what the client sends, because canceled requests and unsent responses still count here. */
const pendingMax = 128;
const route = "/v3/pipeline";
const useHttp = { status: 421, body: null } as const;
const encoder = new TextEncoder();

type Response = Pick<ApiResponse, "body"> & { readonly status: number };

/** One client's WebSocket. Its requests run concurrently, and each is authorized, counted and logged as over HTTP. */
export class PipelineSocket implements WebSocketListener {
  readonly #api: Api;
  readonly #budgets: SocketBudgets;
  readonly #peer: WebSocketPeer;
  readonly #backpressure: Backpressure;
  readonly #incomplete: Reservation;
  readonly #pending = new Map<number, "running" | "canceled">();
  /** Null before the first message. */
  #authorization: string | null = null;
  #unwatch = (): void => undefined;
  #isClosed = false;
  #isLeaving = false;

  constructor(api: Api, budgets: SocketBudgets, peer: WebSocketPeer) {
    this.#api = api;
    this.#budgets = budgets;
    this.#peer = peer;
    this.#backpressure = new Backpressure(peer, api.config.timers, () => this.#isClosed);
    this.#incomplete = new Reservation(budgets.state, anonymous);
  }

  receiving(bytes: number): boolean {
    return this.#isClosed || this.#incomplete.covers(bytes - unreservedBytes);
  }

  received(given: WebSocketMessage): void {
    const message = typeof given === "string" ? encoder.encode(given) : given;
    this.#incomplete.resize(0);
    if (message.length > messageBytesMax) this.#peer.close(closing.misused, "the message is too big");
    else if (this.#authorization !== null) this.#requests(message);
    // A proxy has changed the URL, and may treat HTTP requests in a way that we can't know.
    else if (!this.#peer.url.endsWith(route) || this.#peer.url.includes("?")) this.leave();
    else {
      this.#authorization = textOf(message);
      // Running requests get until the next poll to finish, so that the client learns their outcome.
      this.#unwatch = this.#api.config.revocations.watch(this.#authorization, () =>
        this.#isLeaving ? this.#refuse(closing.misused, "unauthorized") : this.leave(),
      );
      this.#send(0, 200, String(Math.min(messageBytesMax, this.#api.config.bodyBytesMax)));
    }
  }

  leave(): void {
    this.#isLeaving = true;
    if (this.#pending.size === 0) this.#peer.close(closing.useHttp, "continue over HTTP");
  }

  closed(): void {
    this.#isClosed = true;
    this.#unwatch();
    this.#incomplete.resize(0);
  }

  #requests(message: Bytes): void {
    for (let at = 0; at < message.length && !this.#isClosed;) {
      const start = message.indexOf(0x0a, at) + 1;
      const found = start === 0 ? -1 : message.indexOf(0x0a, start);
      const end = found < 0 ? message.length : found;
      this.#request(textOf(message.subarray(at, start)), message.subarray(start, end));
      at = end + 1;
    }
  }

  #refuse(code: number, reason: string): void {
    this.closed();
    this.#peer.close(code, reason);
  }

  #request(head: string, body: Bytes): void {
    const [, digits, query] = /^(\d{1,9}) (|\?db=[^&\s]+)\n$/.exec(head) ?? [];
    const id = Number(digits);
    if (query === undefined) this.#refuse(closing.unreadable, "expected an ID and a query in the first line");
    else if (body.length === 0) {
      if (this.#pending.has(id)) this.#pending.set(id, "canceled");
    } else if (this.#pending.has(id) || this.#pending.size === pendingMax)
      this.#refuse(closing.misused, "the ID is in use, or too many requests are pending");
    else void this.#serve(id, query, body);
  }

  async #serve(id: number, query: string, body: Bytes): Promise<void> {
    const { service, config, targets } = this.#api;
    const target = targets.read(this.#peer.url + query);
    const { parameters } = target;
    const isClosed = (): boolean => this.#isClosed || this.#pending.get(id) === "canceled";
    const caller = { authorization: this.#authorization || null, remoteAddress: this.#peer.remoteAddress, isClosed };
    this.#pending.set(id, "running");
    try {
      // The body is copied because it is a view of a buffer with other messages.
      if (parameters.ok && !this.#isLeaving && !this.#backpressure.isOn)
        await this.#run(id, new Uint8Array(body), { service, config, parameters: parameters.value, target, caller });
      else await this.#respond(id, useHttp, isClosed);
    } catch (error) {
      config.failed(error);
      this.#peer.close(closing.broken, "internal error");
    }
    this.#pending.delete(id);
    if (this.#isLeaving) this.leave();
  }

  async #run(id: number, body: Bytes, context: HranaContext): Promise<void> {
    const { config, caller } = context;
    const startedMs = config.clock.monotonicMs();
    // One request is always allowed, as on an HTTP connection.
    const isAlone = this.#pending.size === 1;
    let memory = new Reservation(this.#budgets.state, anonymous);
    try {
      const access = isAlone || memory.add(body.length) ? await accessOf(context) : null;
      memory.resize(0);
      memory = new Reservation(this.#budgets.responses, access?.ok ? access.value.parameters.database : anonymous);
      if (access === null || !(isAlone || memory.add(responseBytes)))
        return await this.#respond(id, useHttp, caller.isClosed);
      config.metrics.http.requests++;
      const response = access.ok ? await submitJson("pipeline", body, access.value, context) : access.error;
      const { status } = response;
      this.#api.recorder.record({ method: "POST", path: route, route, caller, status, hasFailed: false, startedMs });
      await this.#respond(id, response, caller.isClosed);
    } finally {
      memory.resize(0);
    }
  }

  /** Sends a response as fast as the client reads it. */
  async #respond(id: number, { status, body }: Response, isCanceled: () => boolean): Promise<void> {
    if (!(body instanceof ReadableStream)) this.#send(id, status, body ?? "");
    else {
      try {
        for await (const part of body) {
          if (isCanceled()) break;
          this.#send(id, 206, part);
          await this.#backpressure.untilOff();
        }
      } catch {
        // As over HTTP, the client finds that the JSON is incomplete.
      }
      this.#send(id, status, "");
    }
    if (this.#backpressure.isOn) await this.#backpressure.untilOff();
  }

  #send(id: number, status: number, body: string | Uint8Array): void {
    const bytes = typeof body === "string" ? encoder.encode(body) : body;
    const message = new Uint8Array(6 + bytes.length);
    message.set([id >> 24, id >> 16, id >> 8, id, status >> 8, status]);
    message.set(bytes, 6);
    this.#peer.send(message, false);
  }
}
