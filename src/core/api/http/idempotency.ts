/** Reads a request's idempotency key, from its headers or from the envelope in which quolite's own clients send it. */

import { andThen, done, failed, type Outcome, parseJson } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { Reply } from "../../service/mod.ts";
import { keyLengthMax, type Once, onceOf } from "../../sql/results/mod.ts";
import type { Bytes } from "./body.ts";
import type { RouteContext } from "./context.ts";
import { type ApiResponse, textError } from "./responses.ts";
import { exposedHeaders } from "./standard-headers.ts";

/** A key as the client has sent it. */
interface SentKey extends Once {
  readonly isHeader: boolean;
}

/** An older node would ignore a header and apply a retry twice, whereas it refuses `{"once":[KEY,SEQ],"request":BODY}`. */
const envelope = /^\{"once":\[("(?:[^"\\]|\\.)*")(?:,([^\]]*))?\],"request":/;
const envelopeStart = new TextEncoder().encode('{"once":[');
/** A JSON escape takes up to six bytes. */
const envelopeBytesMax = 6 * keyLengthMax + 64;
const [space, closingBrace] = [0x20, 0x7d];
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Tells the client if a response repeats an earlier one. */
export const markReplay = (reply: Reply, response: ApiResponse): ApiResponse =>
  reply.type === "json" && reply.isReplayed === true
    ? { ...response, headers: { ...response.headers, "Idempotency-Replayed": "true" } }
    : response;

const hasHeader = ({ headers }: Pick<HttpRequest, "headers">): boolean =>
  headers.get("idempotency-key") !== null || headers.get("idempotency-seq") !== null;

/** Returns the refusal of a key that can't take effect with `feature`, or null if the request has no key. */
export const refusalOfKey = (request: Pick<HttpRequest, "headers">, feature: string): ApiResponse | null =>
  hasHeader(request) ? textError(400, notWith(feature)) : null;

const notWith = (feature: string): string => `an idempotency key can't be used with ${feature}: leave the key out`;

/** Calls `respond` with the request's key, if it has one. Blanks an envelope in `body`, so that only the request in it remains. */
export function withOnce(
  request: Pick<HttpRequest, "headers">,
  body: Bytes,
  { config, caller, parameters }: Pick<RouteContext, "config" | "caller" | "parameters">,
  respond: (once?: Once) => ApiResponse | Promise<ApiResponse>,
  refuse = (status: 400 | 501, message: string, _code?: string): ApiResponse => textError(status, message),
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
  const sent = isWrapped ? unwrap(body) : readHeaders(request);
  if (!sent.ok) return refuse(400, sent.error);
  if (parameters.baton !== null) return refuse(400, notWith("tx"));
  const { key, seq, isHeader } = sent.value;
  // The keys that our clients make are random, so they need no second authentication to keep users apart.
  const isAnonymous = config.authorizer === null || (!isHeader && seq !== null);
  const response = andThen(isAnonymous ? null : config.userOf(caller), (user) => respond(onceOf(user ?? "", key, seq)));
  if (!isHeader) return response;
  return andThen(response, ({ headers, ...rest }) => ({
    ...rest,
    headers: { ...headers, "Idempotency-Key": key, "Access-Control-Expose-Headers": exposedHeaders },
  }));
}

function readHeaders({ headers }: Pick<HttpRequest, "headers">): Outcome<SentKey> {
  const key = headers.get("idempotency-key");
  if (key === null) return failed("Idempotency-Seq needs the header Idempotency-Key");
  if (/[^ -~]/.test(key)) return failed("expected only printable ASCII characters in Idempotency-Key");
  return checked(key, headers.get("idempotency-seq"), true);
}

function unwrap(body: Bytes): Outcome<SentKey> {
  const [head = "", quoted = "", seq = null] = envelope.exec(decoder.decode(body.subarray(0, envelopeBytesMax))) ?? [];
  const key = parseJson(quoted);
  if (!key.ok || body.at(-1) !== closingBrace)
    return failed(
      `expected {"once":[KEY,SEQ],"request":BODY} with an idempotency key of up to ${keyLengthMax} characters`,
    );
  body.fill(space, 0, /[^ -~]/.test(head) ? encoder.encode(head).length : head.length).fill(space, -1);
  return checked(String(key.value), seq, false);
}

function checked(key: string, seq: string | null, isHeader: boolean): Outcome<SentKey> {
  if (key.length === 0 || key.length > keyLengthMax)
    return failed(`expected an idempotency key of 1 to ${keyLengthMax} characters, found ${key.length}`);
  if (seq !== null && !(/^\d+$/.test(seq) && Number.isSafeInteger(Number(seq))))
    return failed(`expected a whole number from 0 to ${Number.MAX_SAFE_INTEGER} in Idempotency-Seq`);
  return done({ key, seq: seq === null ? null : Number(seq), isHeader });
}
