import type { LocalReply } from "../local/mod.ts";

/** Larger replies are not cached. */
const answerBytesMax = 64 * 1024;
/** A request's fingerprint includes this many bytes from each end of its body. */
const partBytes = 1024;
/** Limits on the number and total size of cached replies for finished transactions. */
const endedMax = 1_000;
const endedBytesMax = 4 * 1024 * 1024;
const decoder = new TextDecoder();

/** A request's fingerprint and its reply. `reply` is null if it was too large to cache. */
interface KnownRequest {
  readonly mark: string;
  reply: Promise<LocalReply> | null;
  /** Size of the reply, once known. */
  bytes: number;
}

/** Caches each transaction's last reply, for a client or forwarding node that missed it and retries. */
export class ReplyCache {
  /** Requests of open and of ended transactions, by baton. */
  readonly #open = new Map<string, KnownRequest>();
  readonly #ended = new Map<string, KnownRequest>();
  #endedBytes = 0;

  /** Caches the reply to the request with this baton, until `forget` or `end`. */
  keep(baton: string, user: string | null, body: Uint8Array, reply: Promise<LocalReply>): void {
    const request: KnownRequest = { mark: markOf(user, body), reply, bytes: 0 };
    this.#open.set(baton, request);
    reply.then(
      (answer) => {
        if (answer.type !== "json") return;
        const isKept = answer.body.length <= answerBytesMax;
        // The body may be a view of a buffer with the results of other requests.
        request.reply = isKept ? Promise.resolve(copyOf(answer)) : null;
        request.bytes = isKept ? answer.body.length : 0;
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

  /** Makes the reply evictable, because its transaction has ended. */
  end(baton: string): void {
    const request = this.#open.get(baton);
    if (request === undefined) return;
    this.#open.delete(baton);
    this.#ended.set(baton, request);
    this.#endedGrew(request.bytes);
  }

  /** Evicts the oldest replies while a limit is exceeded. */
  #endedGrew(bytes: number): void {
    this.#endedBytes += bytes;
    for (const [oldest, request] of this.#ended) {
      if (this.#ended.size <= endedMax && this.#endedBytes <= endedBytesMax) return;
      this.#ended.delete(oldest);
      this.#endedBytes -= request.bytes;
    }
  }

  /** Returns the cached reply to the same request from the same user, "too long" if it wasn't kept, or null. */
  find(baton: string, user: string | null, body: Uint8Array): Promise<LocalReply> | "too long" | null {
    const known = this.#open.get(baton) ?? this.#ended.get(baton);
    if (known === undefined || known.mark !== markOf(user, body)) return null;
    return known.reply?.then(copyOf) ?? "too long";
  }
}

/** Copies the body, so that the receiver may transfer it. */
export const copyOf = (reply: LocalReply): LocalReply =>
  reply.type === "json" ? { ...reply, body: reply.body.slice() } : reply;

/** Fingerprints a request by its length, first and last bytes, and user. */
function markOf(user: string | null, body: Uint8Array): string {
  const end = body.length > partBytes ? decoder.decode(body.subarray(-partBytes)) : "";
  return `${body.length} ${JSON.stringify(user)} ${decoder.decode(body.subarray(0, partBytes))}${end}`;
}
