/** The errors that several parts of an interactive transaction report. */
import { protocolTexts } from "../../base/mod.ts";
import { lostStreamTexts } from "../../sql/request/mod.ts";
import type { Failure } from "../../sql/results/mod.ts";

export const failure = (message: string, code: string): Failure => ({ message, code });
export const expired = failure("The stream has expired due to inactivity", "STREAM_EXPIRED");
export const answerLost = failure("the transaction was committed, but its answer is lost", "ANSWER_LOST");
export const tookTooLong = failure("the transaction took too long and was rolled back", "TRANSACTION_TIMEOUT");
export const leaderChanged = failure(lostStreamTexts.open, "SQLITE_BUSY");
export const objectsLost = failure(lostStreamTexts.resting, "SQLITE_BUSY");
export const revoked = failure(protocolTexts.rolledBack + protocolTexts.tokenEnded, "SQLITE_AUTH");
