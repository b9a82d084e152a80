import type { LocalReply } from "./refusal-reply.ts";

/** Longer answers are not kept. */
const answerBytesMax = 64 * 1024;
/** Length of the parts of a request by which it is recognised. */
const partBytes = 1024;
/** Most answers of transactions that have ended, and their total size. */
const endedMax = 1_000;
const endedBytesMax = 4 * 1024 * 1024;

/** A request with its answer. `reply` is null if the answer is too long. */
interface KnownRequest {
  readonly mark: string;
  reply: Promise<LocalReply> | null;
  /** Size of the answer, once it is known. */
  bytes: number;
}

/** The last answer of each transaction, for a client or a node that did not receive it and asks again. */
export class RepeatedAnswers {
  /** Requests of open and of ended transactions, by baton. */
  readonly #open = new Map<string, KnownRequest>();
  readonly #ended = new Map<string, KnownRequest>();
  #endedBytes = 0;

  /** Keeps the answer to the request with this baton, until `forget` or `end`. */
  keep(baton: string, user: string | null, body: Uint8Array, reply: Promise<LocalReply>): void {
    const request: KnownRequest = { mark: markOf(user, body), reply, bytes: 0 };
    this.#open.set(baton, request);
    reply.then(
      (answer) => {
        if (answer.type !== "json") return;
        if (answer.body.length > answerBytesMax) request.reply = null;
        else request.bytes = answer.body.length;
        if (this.#ended.get(baton) === request) this.#endedGrew(request.bytes);
      },
      () => {
        this.forget(baton);
        this.#ended.delete(baton);
      },
    );
  }

  clear(): void {
    this.#open.clear();
    this.#ended.clear();
    this.#endedBytes = 0;
  }

  forget(baton: string): void {
    this.#open.delete(baton);
  }

  /** Keeps the answer only as long as there is room, because the transaction is over. */
  end(baton: string): void {
    const request = this.#open.get(baton);
    if (request === undefined) return;
    this.#open.delete(baton);
    this.#ended.set(baton, request);
    this.#endedGrew(request.bytes);
  }

  /** Drops the oldest answers if there are too many. */
  #endedGrew(bytes: number): void {
    this.#endedBytes += bytes;
    for (const [oldest, request] of this.#ended) {
      if (this.#ended.size <= endedMax && this.#endedBytes <= endedBytesMax) return;
      this.#ended.delete(oldest);
      this.#endedBytes -= request.bytes;
    }
  }

  /** Returns the answer if the same request of this user had one, or "too long". */
  find(baton: string, user: string | null, body: Uint8Array): Promise<LocalReply> | "too long" | null {
    const known = this.#open.get(baton) ?? this.#ended.get(baton);
    if (known?.mark !== markOf(user, body)) return null;
    return known.reply?.then(copyOf) ?? "too long";
  }
}

/** Returns a reply whose body may be given away. */
export const copyOf = (reply: LocalReply): LocalReply =>
  reply.type === "json" ? { ...reply, body: reply.body.slice() } : reply;

/** Returns a request's length, beginning, end and user. */
const markOf = (user: string | null, body: Uint8Array): string =>
  `${body.length} ${body.subarray(0, partBytes).join()} ${body.subarray(-partBytes).join()} ${user}`;
