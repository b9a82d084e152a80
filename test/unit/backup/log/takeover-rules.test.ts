import { expect, test } from "vitest";
import {
  decideTakeover,
  type TakeoverDecision,
  type TakeoverFacts,
} from "../../../../src/core/backup/log/takeover-rules.ts";
import { txid } from "../../../../src/core/storage/ltx/mod.ts";

type Row = [name: string, facts: Partial<TakeoverFacts>, expected: TakeoverDecision["type"]];

const stranger: TakeoverFacts = {
  hasOwner: true,
  newestState: "unknown",
  isLateUpload: false,
  isSuccessor: false,
  mayReplace: false,
  claim: "none",
  presence: "quiet",
  isOwnerGone: false,
  silentMs: 0,
  missedTxid: null,
  canCatchUp: false,
  hasChanges: false,
};
const successor: TakeoverFacts = { ...stranger, isSuccessor: true, presence: "running" };

test.each<Row>([
  ["an empty replica", { hasOwner: false, newestState: "none" }, "acquire"],
  ["its own data without an owner", { hasOwner: false, newestState: "known" }, "acquire"],
  ["unknown data without an owner", { hasOwner: false }, "foreign"],
  ["an owner without files", { newestState: "none" }, "foreign"],
  ["an owner that has been silent for a day", { silentMs: 86_400_000 }, "foreign"],
  ["its predecessor's late upload", { isLateUpload: true }, "acquire"],
  ["the flag and no files", { mayReplace: true, newestState: "none" }, "acquire"],
  ["the flag and a recent upload", { mayReplace: true, silentMs: 59_999 }, "wait"],
  ["the flag and a minute of silence", { mayReplace: true, silentMs: 60_000 }, "acquire"],
  ["a pending claim", { claim: "pending", silentMs: 60_000 }, "foreign"],
  ["a refused claim", { claim: "refused", silentMs: 60_000 }, "foreign"],
  ["a granted claim and a recent upload", { claim: "granted" }, "wait"],
  ["a granted claim and a minute of silence", { claim: "granted", silentMs: 60_000 }, "acquire"],
])("a cluster that is no successor finds %s", (_, facts, type) => {
  expect(decideTakeover({ ...stranger, ...facts })).toEqual({ type });
});

test.each<Row>([
  ["an idle owner that is running", { silentMs: 86_400_000 }, "wait"],
  ["a running owner without files", { newestState: "none" }, "wait"],
  ["the owner gone", { isOwnerGone: true }, "acquire"],
  ["no answer, but a recent upload", { isOwnerGone: true, presence: "quiet", silentMs: 14_999 }, "wait"],
  ["neither an answer nor an upload", { isOwnerGone: true, presence: "quiet", silentMs: 15_000 }, "acquire"],
  ["a stopped owner that may restart", { presence: "stopped" }, "wait"],
  ["the flag and a recent upload", { mayReplace: true }, "wait"],
  ["the flag and a minute of silence", { mayReplace: true, silentMs: 60_000 }, "acquire"],
])("a successor finds %s", (_, facts, type) => {
  expect(decideTakeover({ ...successor, ...facts })).toEqual({ type });
});

test.each<Row>([
  ["a running owner", {}, "wait"],
  ["the flag and a minute of silence", { mayReplace: true, silentMs: 60_000 }, "wait"],
  ["the owner gone", { isOwnerGone: true }, "catch-up"],
  ["a stopped owner", { presence: "stopped" }, "catch-up"],
  ["its predecessor's late upload", { isLateUpload: true }, "catch-up"],
])("a successor that can restore the replica's newer data finds %s", (_, facts, type) => {
  expect(decideTakeover({ ...successor, missedTxid: txid(7), canCatchUp: true, ...facts })).toEqual({ type });
});

test.each<Row>([
  ["a running owner", {}, "wait"],
  ["the owner gone", { isOwnerGone: true }, "behind"],
  ["the owner gone, and writes of its own", { isOwnerGone: true, hasChanges: true }, "behind"],
  ["the owner gone, and the flag", { isOwnerGone: true, mayReplace: true }, "acquire"],
  ["its predecessor's late upload", { isLateUpload: true }, "behind"],
  ["its predecessor's late upload after a write", { isLateUpload: true, hasChanges: true }, "acquire"],
])("a successor that can't restore the replica's newer data finds %s", (_, facts, type) => {
  expect(decideTakeover({ ...successor, missedTxid: txid(7), ...facts })).toMatchObject({ type });
});
