import { parseJson, protocolTexts } from "../../base/mod.ts";
import { type Rerun, rerun } from "./rerun.ts";

/** Why a request or a statement has failed. Its code determines its status and its effect. */
export interface Failure {
  readonly message: string;
  /** A `FailureCode`, or one of SQLite's or libSQL's codes, such as `SQLITE_BUSY`. Applications match on it. */
  readonly code: string;
  readonly extendedCode?: string | undefined;
  /** Set only by `leftOpenError`, whose code other failures share. */
  readonly rerun?: Rerun<"session">;
}

export type FailureStatus = 400 | 401 | 404 | 408 | 409 | 422 | 500 | 501 | 503;

interface FailureKind {
  readonly status: FailureStatus;
  /** Whether the request has changed the database in spite of the failure, not counting its statements that had already committed. */
  readonly effect: "none" | "applied" | "unknown";
  /** The code that libSQL's clients get instead, if it differs. */
  readonly libsqlCode?: string;
}

export const failureKinds = {
  INVALID_REQUEST: { status: 400, effect: "none" },
  INVALID_BODY: { status: 400, effect: "none" },
  UNAUTHORIZED: { status: 401, effect: "none", libsqlCode: "AUTH_BASIC_REJECTED" },
  SQLITE_AUTH: { status: 401, effect: "none" },
  NO_SUCH_ACTIVITY: { status: 404, effect: "none" },
  NO_SUCH_DATABASE: { status: 404, effect: "none" },
  NO_SUCH_LEASE: { status: 404, effect: "none" },
  NO_SUCH_NODE: { status: 404, effect: "none" },
  NO_SUCH_TOKEN: { status: 404, effect: "none" },
  NO_SUCH_WRITE: { status: 404, effect: "none" },
  CONFLICT: { status: 409, effect: "none", libsqlCode: "INVALID_REQUEST" },
  ANSWER_LOST: { status: 409, effect: "applied" },
  ANSWER_TOO_LONG: { status: 409, effect: "applied" },
  IDEMPOTENCY_SEQ_STALE: { status: 409, effect: "none" },
  IDEMPOTENCY_KEY_REUSED: { status: 422, effect: "none" },
  FAILED: { status: 500, effect: "none" },
  OUTCOME_UNKNOWN: { status: 500, effect: "unknown" },
  UNSUPPORTED: { status: 501, effect: "none", libsqlCode: "FAILED" },
  IDEMPOTENCY_UNSUPPORTED: { status: 501, effect: "none" },
  UNAVAILABLE: { status: 503, effect: "none" },
  TRANSACTION_BUSY: { status: 503, effect: "none" },
} as const satisfies Readonly<Record<string, FailureKind>>;

export type FailureCode = keyof typeof failureKinds;

const kinds: Readonly<Record<string, FailureKind>> = failureKinds;

/** Codes outside the table belong to a statement or a transaction that was rolled back. */
export const kindOf = ({ code }: Pick<Failure, "code">): FailureKind => kinds[code] ?? { status: 409, effect: "none" };

const usualCodes: Readonly<Record<number, FailureCode>> = {
  400: "INVALID_REQUEST",
  401: "UNAUTHORIZED",
  404: "NO_SUCH_DATABASE",
  409: "CONFLICT",
  422: "IDEMPOTENCY_KEY_REUSED",
  501: "UNSUPPORTED",
  503: "UNAVAILABLE",
};

/** Returns the code for an error of which only the status is known. */
export const codeOfStatus = (status: number): string => usualCodes[status] ?? "FAILED";

/** Builds a failure that has no more specific code, as is usual in rqlite's API. */
export const plainFailure = (message: string): Failure => ({ code: "FAILED", message });

/** Returns the failure of a request that may have been carried out, or still may be. */
export const unknownOutcome = (reason: string): Failure => ({
  code: "OUTCOME_UNKNOWN",
  message: `${reason}${protocolTexts.unknownEnding}`,
});

/**
 * The error of a request that needed a session that may commit but ran without one, and was rolled back. The node retries a stream's
 * request in such a session, so only other requests see this error.
 */
export const leftOpenError: Failure = {
  code: "TRANSACTION_UNSUPPORTED",
  message: protocolTexts.leftOpen,
  rerun: /* @__PURE__ */ rerun("needs_session"),
};

/** The error for a retry whose first answer would have shown one database's data to the users of another. */
export const answerWithheld: Failure = {
  code: "ANSWER_LOST",
  message: `this request was carried out, but ${protocolTexts.answerLost}: it ran before the database was copied, or returned rows after an ATTACH`,
};

/** Recovers the code of a failure that the log or another node has passed on as text, because those formats have no codes. */
export function failureOfText(message: string, status = 500): Failure {
  if (message.endsWith(protocolTexts.unknownEnding)) return { code: "OUTCOME_UNKNOWN", message };
  if (message === protocolTexts.answerTooLong) return { code: "ANSWER_TOO_LONG", message };
  if (message === answerWithheld.message) return answerWithheld;
  if (protocolTexts.lacksLeader(message)) return { code: "UNAVAILABLE", message };
  return { code: message.startsWith(protocolTexts.noSuchToken) ? "NO_SUCH_TOKEN" : codeOfStatus(status), message };
}

/** Like `failureOfText`, for the body of a request that has failed as a whole. */
export function failureOfBody(body: Uint8Array): Failure {
  const parsed = parseJson(new TextDecoder().decode(body));
  const { code, message, extended_code: extendedCode, error = "" } = Object(parsed.ok && parsed.value);
  if (message === leftOpenError.message) return leftOpenError;
  return code === undefined ? failureOfText(error) : { code, message, extendedCode };
}
