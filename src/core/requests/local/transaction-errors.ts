/** The errors that several parts of an interactive transaction report. */
import type { Failure } from "../../sql/results/mod.ts";

export const failure = (message: string, code: string): Failure => ({ message, code });
export const expired = failure("The stream has expired due to inactivity", "STREAM_EXPIRED");
export const answerLost = failure("the transaction was committed, but its answer is lost", "ANSWER_LOST");
export const notKept = failure(
  "the request was carried out, but its answer is too long to be repeated",
  "ANSWER_TOO_LONG",
);
