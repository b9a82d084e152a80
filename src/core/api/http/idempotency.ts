/** Reads a request's idempotency key, from its headers or from the envelope in which quolite's own clients send it. */

import { andThen, done, failed, type Outcome, parseJson } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { Reply } from "../../service/mod.ts";
import {
  codeOfStatus,
  type IdempotencyKey,
  idempotencyKeyOf,
  isAutomatic,
  keyLengthMax,
  sessionWrite,
} from "../../sql/results/mod.ts";
import type { Bytes } from "./body.ts";
import type { HttpConfig } from "./config.ts";
import type { RouteContext } from "./context.ts";
import { type ApiResponse, failureResponse } from "./responses.ts";

/** A key as the client has sent it. */
interface SentKey extends IdempotencyKey {
  readonly isHeader: boolean;
}

/** An older node would ignore a header and apply a retry twice, whereas it refuses `{"once":[KEY,SEQ],"request":BODY}`. */
const envelope = /^\{"once":\[("(?:[^"\\]|\\.)*")(?:,([^\]]*))?\],"request":/;
const envelopeStart = new TextEncoder().encode('{"once":[');
/** A JSON escape takes up to six bytes. */
const envelopeBytesMax = 6 * keyLengthMax + 64;
const [space, closingBrace] = [0x20, 0x7d];
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Keys in a header may be longer than those of our clients, because proxies and frameworks add them on their own. */
const headerLengthMax = 4096;

type KeyContext = Pick<RouteContext, "config" | "caller" | "parameters">;
type Respond = (idempotencyKey?: IdempotencyKey) => ApiResponse | Promise<ApiResponse>;

/** Marks a response as the repetition of an earlier one. */
export const replayed = (response: ApiResponse): ApiResponse => ({
  ...response,
  headers: { ...response.headers, "Idempotency-Replayed": "true" },
});

export const markReplay = (reply: Reply, response: ApiResponse): ApiResponse =>
  reply.type === "json" && reply.isReplayed === true ? replayed(response) : response;

const hasHeader = ({ headers }: Pick<HttpRequest, "headers">): boolean =>
  headers.get("idempotency-key") !== null || headers.get("idempotency-seq") !== null;

/** The reasons for ignoring a key that each node has logged. */
const logged = new WeakMap<HttpConfig, Set<string>>();

function warn(config: HttpConfig, reason: string): void {
  const reasons = logged.get(config) ?? new Set();
  if (reasons.has(reason)) return;
  logged.set(config, reasons.add(reason));
  config.notice(`warning: an idempotency key is ignored ${reason}, so a retry of such a request may be applied twice`);
}

/** Logs once that a header can't take effect. The request runs, as it did before there were keys, and its response lacks the header. */
export function ignoreKey(request: Pick<HttpRequest, "headers">, config: HttpConfig, reason: string): void {
  if (hasHeader(request)) warn(config, reason);
}

/** Calls `respond` with the request's key, if it has one. Blanks an envelope in `body`, so that only the request in it remains. */
export function withIdempotencyKey(
  request: Pick<HttpRequest, "headers">,
  body: Bytes,
  context: KeyContext,
  respond: Respond,
  refuse = (status: 400 | 501, message: string, code = codeOfStatus(status)): ApiResponse =>
    failureResponse({ code, message }),
): ApiResponse | Promise<ApiResponse> {
  const isWrapped = envelopeStart.every((byte, at) => body[at] === byte);
  if (!isWrapped && !hasHeader(request)) return respond();
  // Our clients then send the request without their own key, so that the application's header takes effect.
  if (isWrapped && hasHeader(request))
    return refuse(
      501,
      "expected one idempotency key, found one in a header and one in the body",
      "IDEMPOTENCY_UNSUPPORTED",
    );
  const hasBaton = context.parameters.baton !== null;
  if (hasBaton && isWrapped) return refuse(400, "an idempotency key can't be used with tx: leave the key out");
  // `seq` already makes each request of a transaction safe to retry.
  if (hasBaton) return respond();
  const sent = isWrapped ? unwrap(body) : readHeaders(request, context.config);
  if (!sent.ok) return refuse(400, sent.error);
  // A proxy may have added a plain header, so a request that can't have a key runs without it.
  const isDispensable = sent.value?.isHeader === true && sent.value.seq === null;
  return respondTo(request, sent.value, context, respond, ({ status, body: text }) =>
    isDispensable && status === 501 && String(text).includes(sessionWrite) ? `with ${sessionWrite}` : null,
  );
}

/** Like `withIdempotencyKey`, for an import. Our clients send their key as `[KEY,SEQ]` in the URL's `parameter`, which a header overrides. */
export function withImportKey(
  request: Pick<HttpRequest, "headers">,
  parameter: string | null,
  context: KeyContext,
  respond: Respond,
): ApiResponse | Promise<ApiResponse> {
  const sent =
    hasHeader(request) || parameter === null
      ? readHeaders(request, context.config)
      : unwrap(encoder.encode(`{"once":${parameter},"request":}`));
  if (!sent.ok) {
    // Version 0.2.0 accepts such an import.
    warn(context.config, "with an import if it is malformed");
    return respond();
  }
  // The import may run without a plain header or an automatic key, but not without a key that an application has given to our client.
  const isDispensable = sent.value !== null && sent.value.isHeader === (sent.value.seq === null);
  return respondTo(request, sent.value, context, respond, ({ body }) => {
    const refusal = isDispensable
      ? /^(?:no idempotency keys yet|expected a sequence number close)/.exec(String(body))
      : null;
    return refusal && "with an import while the leader runs an older release, or if the client's clock is wrong";
  });
}

/** `excuseOf` returns why the request has to run without its key after this response, or null if the response stands. */
function respondTo(
  request: Pick<HttpRequest, "headers">,
  sent: SentKey | null,
  { config, caller }: KeyContext,
  respond: Respond,
  excuseOf: (response: ApiResponse) => string | null,
): ApiResponse | Promise<ApiResponse> {
  if (sent === null) return respond();
  const { key, seq, isHeader } = sent;
  // The keys that our clients make are random, so they need no second authentication to keep users apart. Any other key must
  // get its user, or it could take the place of an embedded application's key.
  const isAnonymous = config.authorizer === null || (!isHeader && isAutomatic(idempotencyKeyOf("", key, seq)));
  const keyed = andThen(isAnonymous ? null : config.userOf(caller), (user) =>
    respond(idempotencyKeyOf(user ?? "", key, seq)),
  );
  return andThen(keyed, (response) => {
    const excuse = response.status === 200 ? null : excuseOf(response);
    if (excuse !== null) warn(config, excuse);
    if (excuse !== null) return respond();
    if (!isHeader) return response;
    // The standard headers already expose these two, and more, to a page of another origin.
    const exposed = request.headers.get("origin") === null && {
      "Access-Control-Expose-Headers": "Idempotency-Key, Idempotency-Replayed",
    };
    const echo = { "Idempotency-Key": key.replace(/[^ -~]/g, "?"), ...exposed };
    return { ...response, headers: { ...response.headers, ...echo } };
  });
}

/** The value is null if the request has no key that can take effect. */
function readHeaders({ headers }: Pick<HttpRequest, "headers">, config: HttpConfig): Outcome<SentKey | null> {
  const [key, seq] = [headers.get("idempotency-key"), headers.get("idempotency-seq")];
  if (key === null) return seq === null ? done(null) : failed("Idempotency-Seq needs the header Idempotency-Key");
  if (key.length > 0 && key.length <= headerLengthMax) return withSeq(key, seq, true);
  warn(config, `if it is empty or has more than ${headerLengthMax} characters`);
  return done(null);
}

function unwrap(body: Bytes): Outcome<SentKey> {
  const [head = "", quoted = "", seq = null] = envelope.exec(decoder.decode(body.subarray(0, envelopeBytesMax))) ?? [];
  const key = parseJson(quoted);
  if (!key.ok || body.at(-1) !== closingBrace)
    return failed(
      `expected {"once":[KEY,SEQ],"request":BODY} with an idempotency key of up to ${keyLengthMax} characters`,
    );
  body.fill(space, 0, /[^ -~]/.test(head) ? encoder.encode(head).length : head.length).fill(space, -1);
  const { length } = String(key.value);
  if (length === 0 || length > keyLengthMax)
    return failed(`expected an idempotency key of 1 to ${keyLengthMax} characters, found ${length}`);
  return withSeq(String(key.value), seq, false);
}

function withSeq(key: string, seq: string | null, isHeader: boolean): Outcome<SentKey> {
  if (seq !== null && !(/^\d+$/.test(seq) && Number.isSafeInteger(Number(seq))))
    return failed(`expected a whole number from 0 to ${Number.MAX_SAFE_INTEGER} in Idempotency-Seq`);
  return done({ key, seq: seq === null ? null : Number(seq), isHeader });
}
