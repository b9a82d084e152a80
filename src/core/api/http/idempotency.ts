/** Reads a request's idempotency key, from its headers or from the envelope in which quolite's own clients send it. */

import { andThen, done, failed, type Outcome, parseJson } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { QueueReply, Reply } from "../../service/mod.ts";
import {
  codeOfStatus,
  type IdempotencyKey,
  idempotencyKeyOf,
  isAutomatic,
  keyLengthMax,
} from "../../sql/results/mod.ts";
import type { Bytes } from "./body.ts";
import type { RouteContext } from "./context.ts";
import { type ApiResponse, failureResponse } from "./responses.ts";

/** A key as the client has sent it. */
interface SentKey extends IdempotencyKey {
  readonly isHeader: boolean;
}

/** Matches the start of `{"once":[KEY,SEQ],"request":BODY}`. */
const envelope = /^\{"once":\[("(?:[^"\\]|\\.)*")(?:,([^\]]*))?\],"request":/;
const envelopeStart = new TextEncoder().encode('{"once":[');
/** A JSON escape takes up to six bytes. */
const envelopeBytesMax = 6 * keyLengthMax + 64;
const [space, closingBrace] = [0x20, 0x7d];
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** A longer key is not repeated in the response, whose headers could then exceed the limit of a client or a proxy. */
const echoedLengthMax = 4096;

type KeyContext = Pick<RouteContext, "config" | "caller" | "parameters">;
type Respond = (idempotencyKey?: IdempotencyKey) => ApiResponse | Promise<ApiResponse>;

/** Marks a response as the repetition of an earlier one. */
export const replayed = (response: ApiResponse): ApiResponse => ({
  ...response,
  headers: { ...response.headers, "Idempotency-Replayed": "true" },
});

export const markReplay = (reply: Reply | QueueReply, response: ApiResponse): ApiResponse =>
  "isReplayed" in reply && reply.isReplayed === true ? replayed(response) : response;

export const hasKeyHeader = ({ headers }: Pick<HttpRequest, "headers">): boolean =>
  headers.get("idempotency-key") !== null || headers.get("idempotency-seq") !== null;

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
  if (!isWrapped && !hasKeyHeader(request)) return respond();
  // Our clients then send the request without their own key, so that the application's header takes effect.
  if (isWrapped && hasKeyHeader(request))
    return refuse(
      501,
      "expected one idempotency key, found one in a header and one in the body",
      "IDEMPOTENCY_UNSUPPORTED",
    );
  const hasBaton = context.parameters.baton !== null;
  if (hasBaton && isWrapped) return refuse(400, "an idempotency key can't be used with tx: leave the key out");
  // `seq` already makes each request of a transaction safe to retry.
  if (hasBaton) return respond();
  const sent = isWrapped ? unwrap(body) : readHeaders(request);
  return sent.ok ? respondTo(request, sent.value, context, respond) : refuse(400, sent.error);
}

/** Like `withIdempotencyKey`, for an import. Our clients send their key as `[KEY,SEQ]` in the URL's `parameter`, which a header overrides. */
export function withImportKey(
  request: Pick<HttpRequest, "headers">,
  parameter: string | null,
  context: KeyContext,
  respond: Respond,
): ApiResponse | Promise<ApiResponse> {
  const sent =
    hasKeyHeader(request) || parameter === null
      ? readHeaders(request)
      : unwrap(encoder.encode(`{"once":${parameter},"request":}`));
  if (!sent.ok) return failureResponse({ code: codeOfStatus(400), message: sent.error });
  return respondTo(request, sent.value, context, respond);
}

function respondTo(
  request: Pick<HttpRequest, "headers">,
  sent: SentKey | null,
  { config, caller }: KeyContext,
  respond: Respond,
): ApiResponse | Promise<ApiResponse> {
  if (sent === null) return respond();
  const { key, seq, isHeader } = sent;
  // The keys that our clients make are random, so they need no second authentication to keep users apart. Any other key must
  // get its user, or it could take the place of an embedded application's key.
  const isAnonymous = config.authorizer === null || (!isHeader && isAutomatic(idempotencyKeyOf("", key, seq)));
  const keyed = andThen(isAnonymous ? null : config.userOf(caller), (user) =>
    respond(idempotencyKeyOf(user ?? "", key, seq)),
  );
  if (!isHeader || key.length > echoedLengthMax) return keyed;
  return andThen(keyed, (response) => {
    // The standard headers already expose these two, and more, to a page of another origin.
    const exposed = request.headers.get("origin") === null && {
      "Access-Control-Expose-Headers": "Idempotency-Key, Idempotency-Replayed",
    };
    const echo = { "Idempotency-Key": key.replace(/[^ -~]/g, "?"), ...exposed };
    return { ...response, headers: { ...response.headers, ...echo } };
  });
}

/** The value is null if the request has no key. */
function readHeaders({ headers }: Pick<HttpRequest, "headers">): Outcome<SentKey | null> {
  const [key, seq] = [headers.get("idempotency-key"), headers.get("idempotency-seq")];
  if (key === null) return seq === null ? done(null) : failed("Idempotency-Seq needs the header Idempotency-Key");
  if (key === "") return failed("the header Idempotency-Key is empty: give it a unique value, or leave it out");
  return withSeq(key, seq, true);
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
