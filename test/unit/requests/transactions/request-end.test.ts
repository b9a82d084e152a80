import { expect, test } from "vitest";
import {
  afterCommit,
  type EndFacts,
  endOfRequest,
  type LastStep,
  noCommit,
  type RequestCommit,
  type RequestEnd,
} from "../../../../src/core/requests/transactions/request-end.ts";
import { answerLost, expired, failure } from "../../../../src/core/requests/transactions/transaction-errors.ts";
import { noSuchDatabase } from "../../../../src/core/sql/request/mod.ts";
import { type Failure, failedReply } from "../../../../src/core/sql/results/mod.ts";
import { replyOf } from "./leader-double.ts";

const conflict = failure("database is locked", "SQLITE_BUSY");
const timeout = failure("took too long", "TRANSACTION_TIMEOUT");
const full = failure("database or disk is full", "SQLITE_FULL");
const inDoubt = failure("leadership lost", "OUTCOME_UNKNOWN");

const done: RequestCommit = { type: "done" };
const unknown: RequestCommit = { type: "unknown", error: inDoubt };
const partlyDone: RequestCommit = { type: "partly done", error: inDoubt };

test.each<[string, readonly (Failure | null)[], RequestCommit]>([
  ["a success", [null], done],
  ["a conflict", [conflict], noCommit],
  ["an unknown outcome", [inDoubt], unknown],
  ["a success and a conflict", [null, conflict], done],
  ["an unknown outcome and a conflict", [inDoubt, conflict], unknown],
  ["a success and an unknown outcome", [null, inDoubt], partlyDone],
  ["an unknown outcome and a success", [inDoubt, null], partlyDone],
  ["a success and two unknown outcomes", [null, inDoubt, inDoubt], partlyDone],
])("a request remembers what it has committed after %s", (_, results, expected) => {
  expect(results.reduce(afterCommit, noCommit)).toEqual(expected);
});

const reply = replyOf("rows");
const stopped: LastStep = { type: "stopped" };
const open: LastStep = { type: "done", reply, isOpen: true };
const ended: LastStep = { ...open, isOpen: false };
const halted: LastStep = { ...ended, reply: failedReply(full), loss: full };

const aborted = (error: Failure): RequestEnd => ({ type: "aborted", error, reply: failedReply(error) });
const closed = (error: Failure, loss: Failure | null): RequestEnd => ({
  type: "closed",
  loss,
  reply: failedReply(error),
});

test.each<[string, Partial<EndFacts>, RequestEnd]>([
  ["leaves its transaction open", {}, { type: "open", loss: null, reply }],
  ["commits", { step: ended, commit: done }, { type: "closed", loss: null, reply }],
  ["reports an unknown outcome itself", { step: ended, commit: unknown }, { type: "closed", loss: null, reply }],
  [
    "leaves only temporary objects",
    { step: { ...ended, isResting: true } },
    { type: "left", next: null, loss: null, reply },
  ],
  [
    "commits and begins again",
    { step: { ...open, isNext: true }, leavesOpen: "immediate" },
    { type: "left", next: "immediate", loss: null, reply },
  ],
  [
    "loses a second transaction, which its keywords don't show",
    { step: { ...open, isNext: true, loss: full } },
    { type: "left", next: "deferred", loss: full, reply },
  ],
  ["loses a libSQL transaction", { step: { ...open, loss: full } }, { type: "open", loss: full, reply }],
  [
    "loses a transaction of /db/transaction",
    { step: { ...open, loss: full }, isOfOwnApi: true },
    { type: "closed", loss: full, reply },
  ],
  [
    "has an invalid body",
    { step: { type: "refused", message: "not JSON" } },
    { type: "refused", reply: failedReply(failure("not JSON", "INVALID_BODY")) },
  ],
  [
    "names a missing database",
    { step: { type: "missing" }, database: "shop" },
    { type: "closed", loss: null, reply: noSuchDatabase("shop") },
  ],
  ["fails as a whole", { step: halted }, closed(full, full)],
  ["fails as a whole after a commit", { step: halted, commit: done }, closed(answerLost, full)],
  ["fails as a whole after an unknown outcome", { step: halted, commit: unknown }, closed(inDoubt, full)],
  ["fails as a whole after both", { step: halted, commit: partlyDone }, closed(inDoubt, full)],
  ["stops without a reason", { step: stopped }, aborted(expired)],
  ["is aborted", { step: stopped, abortedBy: timeout }, aborted(timeout)],
  ["is aborted just as it finishes", { abortedBy: timeout }, aborted(timeout)],
  ["stops after an unknown outcome", { step: stopped, commit: unknown }, aborted(inDoubt)],
  ["is aborted after a commit", { step: stopped, commit: done, abortedBy: timeout }, closed(answerLost, null)],
  ["stops after a commit and an unknown outcome", { step: stopped, commit: partlyDone }, closed(answerLost, null)],
])("the end of a request that %s", (_, facts, expected) => {
  const usual = { step: open, commit: noCommit, abortedBy: null, isOfOwnApi: false, leavesOpen: null, database: null };
  expect(endOfRequest({ ...usual, ...facts })).toEqual(expected);
});
