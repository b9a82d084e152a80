import { assert, freeBytes, garbage, hugeBodyBytes, isBytes } from "../../base/mod.ts";
import { type BodyFormat, hasType } from "../../sql/kinds/mod.ts";
import { bodyHead } from "../../sql/request/mod.ts";
import { longBodyBytes, type Urgency, type WorkRequest } from "../../storage/work/mod.ts";
import { type LocalReply, rerunOf } from "./refusal-reply.ts";
import type { WorkOrigin } from "./request-context.ts";
import type { SqlRequest, ValuesWork } from "./sql-request.ts";
import type { Task } from "./task.ts";

export type TaskCall = (SqlRequest | ValuesWork) & WorkOrigin;

/** A forwarded write with at most this timeout is never restarted for being slow. */
const urgentMsMax = 5_000;

function urgencyOf({ isForwarded, followerWait, requestOptions }: TaskCall): Urgency {
  if (isForwarded !== true) return "ordinary";
  if ((requestOptions.timeoutMs ?? Number.POSITIVE_INFINITY) <= urgentMsMax) return "urgent";
  const isNamed = requestOptions.options.target.database !== undefined;
  return isNamed && followerWait === undefined ? "keeps-writer" : "ordinary";
}

/**
 * What a statement request sends to a worker thread. A large body is transferred to the engine thread rather than copied, and is
 * transferred back afterwards, so that the request can run again.
 */
export class StatementPayload {
  readonly #call: TaskCall;
  /** The current attempt's request, which is built on first use. */
  #request: WorkRequest | null = null;
  /** A copy of a large body's beginning, which describes the request while the body is away. */
  #head: Uint8Array | null = null;
  #returnedBody: Uint8Array<ArrayBuffer> | null = null;

  constructor(call: TaskCall) {
    this.#call = call;
  }

  /** `wasAside` is true for a write that has been tried beside the writer, and must not be restarted again. */
  request({ id, cancelToken }: Task, wasAside: boolean): WorkRequest {
    if (this.#request !== null) return this.#request;
    const call = this.#call;
    const { kind, body } = hasType(call, "values") ? call.encode(call.body) : call;
    if (isBytes(body) && body.length >= longBodyBytes) this.#head ??= bodyHead(kind, body);
    this.#request = {
      id,
      kind,
      body,
      options: call.requestOptions.options,
      cancelToken,
      forwardId: call.write?.forwardId ?? null,
      urgency: wasAside ? "urgent" : urgencyOf(call),
    } as WorkRequest;
    return this.#request;
  }

  /** The body, or at least its beginning. */
  get source(): { readonly format: BodyFormat | null; readonly head: Uint8Array } {
    const call = this.#call;
    const { kind, body } = this.#request ?? (hasType(call, "values") ? call.encode(call.body) : call);
    assert(isBytes(body), "only a commit has pages for a body");
    return { format: kind.format, head: this.#head ?? body };
  }

  /** Called when the engine thread has transferred a large body back. */
  returned(body: Uint8Array<ArrayBuffer>): void {
    this.#returnedBody = body;
    // The writer's collector still counts the body, and would let 10 MB more garbage pile up while the changes are replicated.
    if (body.length >= hugeBodyBytes) garbage.collect("other threads");
  }

  /** Prepares for another attempt of the same task. */
  reset(): void {
    if (this.#returnedBody !== null && !hasType(this.#call, "values")) this.#call.body = this.#returnedBody;
    this.#returnedBody = null;
    this.#request = null;
  }

  /** Frees a returned body, or gives it back to a caller that is going to run the request elsewhere. */
  release(reply: LocalReply): void {
    if (this.#returnedBody === null) return;
    if (reply.type === "not-leader" || rerunOf(reply) !== null) this.#call.body = this.#returnedBody;
    else freeBytes(this.#returnedBody);
  }
}
