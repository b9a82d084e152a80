import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import {
  type CopyEvent,
  type CopyState,
  decideMessage,
  type MessageFacts,
  nextState,
} from "../../../../src/core/cluster/copy/copy-state.ts";

const following = { type: "following" } as const;
const saving = { type: "saving" } as const;
const saved = { type: "saved", index: logIndex(7) } as const;
const contradicted = { type: "contradicted" } as const;
const damaged = { type: "damaged", reason: "page 2 is corrupt" } as const;
const lost = { type: "lost" } as const;
const attempt = new AbortController();
const end = Promise.resolve(null);
const downloading = { type: "downloading", standing: following, attempt } as const;
const switching = { type: "switching", standing: lost, end } as const;

const ordinary: MessageFacts = {
  isFromLeader: true,
  threat: "none",
  deniesCommit: false,
  isMember: true,
  isOpen: true,
  commitIndex: logIndex(7),
};
const lacks = { threat: "recovery-lacks" } as const;
const mayLack = { threat: "recovery-may-lack" } as const;

test.for<[string, CopyState, Partial<MessageFacts>, string]>([
  ["an ordinary message", following, {}, "deliver"],
  ["an ordinary message during a save", saving, {}, "deliver"],
  ["a recovery that may lack entries", following, mayLack, "save-first"],
  ["a recovery that lacks entries", following, lacks, "save-first"],
  ["a recovery before the node is open", following, { ...lacks, isOpen: false }, "ignore"],
  ["a recovery during the save", saving, lacks, "ignore"],
  ["a recovery that may lack saved entries", saved, mayLack, "deliver"],
  ["a recovery that lacks saved entries", saved, lacks, "discard-data"],
  ["a recovery after commits that the saved copy lacks", saved, { ...lacks, commitIndex: logIndex(8) }, "save-first"],
  ["a denied commit", following, { deniesCommit: true }, "contradict"],
  ["a member's commit that a recovery denies", following, { ...lacks, deniesCommit: true }, "save-first"],
  [
    "a guest's commit that a recovery denies",
    following,
    { ...lacks, deniesCommit: true, isMember: false },
    "contradict",
  ],
  ["a message for a contradicted copy", contradicted, lacks, "ignore"],
  ["a leader's message for a damaged copy", damaged, {}, "copy-again"],
  ["a candidate's message for a damaged copy", damaged, { isFromLeader: false }, "ignore"],
  ["a message for a lost copy", lost, {}, "ignore"],
  ["a message during a download", downloading, { deniesCommit: true }, "ignore"],
  ["a message during a switch", switching, {}, "ignore"],
])("the decision about %s", ([, state, facts, decision]) => {
  expect(decideMessage(state, { ...ordinary, ...facts })).toBe(decision);
});

const saveEnded = { type: "save-ended", index: saved.index } as const;
const installed = { type: "snapshot-installed" } as const;
const failure = { type: "replacement-failed" } as const;

test.for<[string, CopyState, CopyEvent[], CopyState]>([
  ["a survivor's copy is saved", following, [{ type: "save-began" }, saveEnded], saved],
  ["the leader's snapshot makes a saved copy outdated", saved, [installed], following],
  ["a snapshot doesn't end a save", saving, [installed], saving],
  ["the end of a save doesn't lift a contradiction", saving, [contradicted, saveEnded], contradicted],
  ["a contradiction outlasts a failed download", downloading, [contradicted, failure], contradicted],
  ["a guest follows again after a failed download", downloading, [failure], following],
  [
    "a failed switch leaves a copy lost",
    lost,
    [{ type: "download-began", attempt }, { type: "switch-began", end }, failure],
    lost,
  ],
  ["a corrupt page makes a copy damaged", following, [damaged], damaged],
  ["a copy that is being saved can't wait for a leader", saving, [damaged], saving],
  ["a voter listens to its leader again", contradicted, [{ type: "promoted" }], following],
  ["only a replacement brings a lost copy back", lost, [contradicted, installed, { type: "promoted" }], lost],
])("%s", ([, state, events, expected]) => {
  expect(events.reduce(nextState, state)).toEqual(expected);
});
