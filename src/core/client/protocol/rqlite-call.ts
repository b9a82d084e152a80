/** Applies the retry policy to rqlite's API, which the shell and the console use, and whose errors have their code in a header. */
import { answerLost, codeHeader, lacksLeader, outcomeUnknown, unknownEnding } from "../../base/protocol/mod.ts";
import { refusalCode } from "./errors.ts";
import {
  type IdempotencyKey,
  type KeySlots,
  lastingTicketMs,
  ticketMs,
  ticketRequest,
  withKey,
} from "./idempotency.ts";
import {
  type Attempt,
  attemptOf,
  beginCall,
  type CallState,
  decideRetry,
  type FailedAttempt,
  outcomeCodes,
  type RetryDecision,
  recordFailover,
  type Unanswered,
} from "./retry.ts";

export interface TextResponse {
  readonly status: number;
  readonly text: string;
}

/** A response from a node, or from a proxy in front of it. */
export interface NodeResponse extends TextResponse {
  /** Names are in lower case. */
  readonly headers: { get(name: string): string | null | undefined };
}

/** How a caller reaches the nodes. */
export interface Channel<R> {
  /** The number of nodes that are tried even if the time is up. */
  readonly nodeCount: number;
  /** How long a call is retried after its first failure. */
  readonly retryMs: number;
  /** Returns the name of the current node, for messages. */
  node(): string;
  monotonicMs(): number;
  /** Returns whether the user wants no further attempts. */
  isClosed(): boolean;
  post(body: string): Promise<R | Unanswered>;
  /** Chooses the next node and backs off. */
  prepareRetry(rounds: number): Promise<void>;
}

/** How a call has ended. With `unavailable` it has changed nothing, and with `unknown` it may have. */
type CallEnd<R> =
  | { readonly type: "response"; readonly response: R }
  | { readonly type: "unavailable" | "unknown"; readonly reason: string };

/** The body of a request that has failed as a whole, although its status is 200. */
const failedEnvelope = /^\{"results":\[\],"error":("(?:[^"\\]|\\.)*")/;

/** Recognizes a node's error without its header, which rqlite lacks, and which a gateway may remove. */
function codeOfText(status: number, message: string): string | null {
  if (message.includes(answerLost)) return "ANSWER_LOST";
  if (refusalCode(status, message) === "OUTCOME_UNKNOWN") return "IDEMPOTENCY_SEQ_STALE";
  if (message.includes(outcomeUnknown)) return "OUTCOME_UNKNOWN";
  return status === 200 || status === 501 || lacksLeader(message) ? "FAILED" : null;
}

export function attemptOfResponse<R extends NodeResponse>(response: R): Attempt<R> {
  const { status, text, headers } = response;
  const quoted = failedEnvelope.exec(text)?.[1];
  if (status === 200 && quoted === undefined)
    return headers.get("content-type")?.startsWith("text/html")
      ? attemptOf(status, text, true, null)
      : { type: "done", value: response };
  const message: string = quoted === undefined ? text.trim() : JSON.parse(quoted);
  const code = headers.get(codeHeader.toLowerCase()) ?? codeOfText(status, message);
  // The library leaves this code to its queue of transactions, which these callers don't have.
  if (code === "TRANSACTION_BUSY") return { type: "unsent", reason: message };
  return attemptOf(status === 200 ? 500 : status, text, true, code === null ? null : { code, message });
}

/** Returns the message of an error response, which is plain text or, from the routes that change the cluster, a JSON object. */
export function errorTextOf(body: string): string {
  const quoted = /^\{"error":("(?:[^"\\]|\\.)*")\}$/.exec(body)?.[1];
  return quoted === undefined ? body : JSON.parse(quoted);
}

/** Returns the text of the response to a change that is sent only once. A gateway's error gets the warning that the change may have been made. */
export function explainedText(response: NodeResponse): string {
  const { status, text } = response;
  const hidesOutcome = status > 501 && attemptOfResponse(response).type === "lost" && !text.includes(outcomeUnknown);
  return hidesOutcome ? (text.trim() || `status ${status}`) + unknownEnding : text;
}

/**
 * Sends statements to `/db/execute` or `/db/request` until `decideRetry` ends the call. With `isRead`, they go without a key, whose ticket
 * would need a leader.
 */
export async function sendIdempotent<R extends NodeResponse>(
  slots: KeySlots,
  body: string,
  channel: Channel<R>,
  isRead = false,
): Promise<CallEnd<R>> {
  if (isRead) return runCall(slots, body, null, channel);
  let outage: CallEnd<R> | undefined;
  const ask = async (): Promise<string> => {
    const end = await runCall(slots, ticketRequest(), null, channel);
    if (end.type === "response" && !("reason" in attemptOfResponse(end.response))) return end.response.text;
    outage = end;
    return "";
  };
  await slots.refresh(ask, slots.isLasting ? lastingTicketMs : ticketMs);
  if (outage !== undefined) return outage;
  const key = slots.take();
  return runCall(slots, body, key, channel).finally(() => slots.release(key));
}

/** A call without a key must change nothing. */
async function runCall<R extends NodeResponse>(
  slots: KeySlots,
  body: string,
  key: IdempotencyKey | null,
  channel: Channel<R>,
): Promise<CallEnd<R>> {
  const call = beginCall(key === null ? "read" : "write", key, undefined);
  const renew = slots.beginWrite();
  for (let attempts = 1; ; attempts++) {
    const { attempt, response, hasKey } = await makeAttempt(call, body, channel);
    if (attempt.type === "done") return { type: "response", response: attempt.value };
    if (attempt.type !== "refused") {
      slots.isLasting = false;
      recordFailover(call, attempt, channel.node(), channel.monotonicMs() + channel.retryMs);
    }
    const decision = await decideAndWait(attempt, { ...call, hasKey }, attempts, channel);
    if (decision.type === "retry") continue;
    const { code, message } = decision.error;
    if (decision.type === "fail" || !renew(message)) return endOf(call, code, message, response);
    call.key = slots.withTicket(decision.key);
  }
}

function endOf<R>({ lost, reason }: CallState, code: string, message: string, response: R | null): CallEnd<R> {
  if (code === "OUTCOME_UNKNOWN") return { type: "unknown", reason: lost ?? message };
  return response === null ? { type: "unavailable", reason: reason ?? message } : { type: "response", response };
}

/** Backs off before it returns a retry. The user may end the call meanwhile. */
async function decideAndWait(
  attempt: FailedAttempt,
  call: CallState & { readonly hasKey: boolean },
  attempts: number,
  channel: Channel<unknown>,
): Promise<RetryDecision> {
  const facts = {
    ...call,
    hasTriedAll: attempts >= channel.nodeCount,
    expectsOutages: false,
    monotonicMs: channel.monotonicMs(),
  };
  const decide = (): RetryDecision => decideRetry(attempt, { ...facts, isClosed: channel.isClosed() });
  if (decide().type === "retry") await channel.prepareRetry(attempts - 1);
  return decide();
}

async function makeAttempt<R extends NodeResponse>(
  call: CallState,
  body: string,
  channel: Channel<R>,
): Promise<{ readonly attempt: Attempt<R>; readonly response: R | null; readonly hasKey: boolean }> {
  const { key, lost } = call;
  const hasKey = key !== null;
  const response = await channel.post(hasKey ? withKey(key, body) : body);
  if (!("status" in response)) return { attempt: response, response: null, hasKey };
  // These are the statuses with which a node refuses keys, or the key of this request.
  if (hasKey && !lost && [400, 501].includes(response.status))
    return makeAttempt({ ...call, key: null }, body, channel);
  const attempt = attemptOfResponse(response);
  const isInconclusive = attempt.type === "refused" && lost && !outcomeCodes.test(attempt.error.code);
  return { attempt: isInconclusive ? { type: "unsent", reason: attempt.error.message } : attempt, response, hasKey };
}
