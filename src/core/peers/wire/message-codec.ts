import { failed, type Outcome, unreachable } from "../../base/mod.ts";
import {
  type Configuration,
  configuration,
  type EntryRange,
  type IndexedConfiguration,
  type Member,
  type Message,
  noConfiguration,
  rangeError,
  type Snapshot,
  type TermRun,
} from "../../consensus/raft/mod.ts";
import type { ImageEntry } from "../../storage/files/mod.ts";
import type { HeadValue } from "./head.ts";
import { HeadReader } from "./head-reader.ts";

/** A decoded Raft message. `images` describes the images among the entries. Null: the frame has no entries. */
export interface DecodedMessage {
  readonly message: Message;
  readonly images: readonly ImageEntry[] | null;
}

const codes = {
  "pre-vote": 0,
  "pre-vote-response": 1,
  "request-vote": 2,
  "request-vote-response": 3,
  "append-entries": 4,
  "append-entries-response": 5,
  "install-snapshot": 6,
  "install-snapshot-response": 7,
  "timeout-now": 8,
} as const satisfies Record<Message["type"], number>;

/** Returns the header of a message's frame. */
export function encodeMessage(message: Message, images: readonly ImageEntry[] | null): HeadValue {
  const { type, from, to, term } = message;
  const code = codes[type];
  switch (type) {
    case "pre-vote":
      return [code, from, to, term, message.lastLogIndex, message.lastLogTerm];
    case "pre-vote-response":
      return [code, from, to, term, message.proposedTerm, message.voteGranted];
    case "request-vote":
      return [code, from, to, term, message.lastLogIndex, message.lastLogTerm, message.leadershipTransfer];
    case "request-vote-response":
      return [code, from, to, term, message.voteGranted];
    case "append-entries": {
      const { prevLogIndex, prevLogTerm, entries, leaderCommit, round } = message;
      const carried = images === null ? null : images.map(encodeImage);
      return [code, from, to, term, prevLogIndex, prevLogTerm, leaderCommit, round, encodeRange(entries), carried];
    }
    case "append-entries-response": {
      const { success, prevLogIndex, matchIndex, hintIndex, hintTerm, round } = message;
      return [code, from, to, term, success, prevLogIndex, matchIndex, hintIndex, hintTerm, round];
    }
    case "install-snapshot":
      return [code, from, to, term, ...encodeSnapshot(message.snapshot)];
    case "install-snapshot-response":
      return [code, from, to, term, message.matchIndex];
    case "timeout-now":
      return [code, from, to, term];
    default:
      return unreachable(type);
  }
}

/** Decodes a header from a peer. Returns an error unless every field is valid. */
export function decodeMessage(head: unknown): Outcome<DecodedMessage> {
  const reader = new HeadReader(head);
  const code = reader.natural();
  const envelope = { from: reader.id(), to: reader.id(), term: reader.term() };
  let images: readonly ImageEntry[] | null = null;
  let message: Message;
  switch (code) {
    case codes["pre-vote"]:
      message = { type: "pre-vote", ...envelope, lastLogIndex: reader.index(), lastLogTerm: reader.term() };
      break;
    case codes["pre-vote-response"]:
      message = { type: "pre-vote-response", ...envelope, proposedTerm: reader.term(), voteGranted: reader.flag() };
      break;
    case codes["request-vote"]:
      message = {
        type: "request-vote",
        ...envelope,
        lastLogIndex: reader.index(),
        lastLogTerm: reader.term(),
        leadershipTransfer: reader.flag(),
      };
      break;
    case codes["request-vote-response"]:
      message = { type: "request-vote-response", ...envelope, voteGranted: reader.flag() };
      break;
    case codes["append-entries"]: {
      const prevLogIndex = reader.index();
      const prevLogTerm = reader.term();
      const leaderCommit = reader.index();
      const round = reader.natural();
      const entries = readRange(reader);
      images = reader.orNull(() => reader.list(() => readImage(reader)));
      message = { type: "append-entries", ...envelope, prevLogIndex, prevLogTerm, entries, leaderCommit, round };
      break;
    }
    case codes["append-entries-response"]:
      message = {
        type: "append-entries-response",
        ...envelope,
        success: reader.flag(),
        prevLogIndex: reader.index(),
        matchIndex: reader.index(),
        hintIndex: reader.index(),
        hintTerm: reader.term(),
        round: reader.natural(),
      };
      break;
    case codes["install-snapshot"]:
      message = { type: "install-snapshot", ...envelope, snapshot: readSnapshot(reader) };
      break;
    case codes["install-snapshot-response"]:
      message = { type: "install-snapshot-response", ...envelope, matchIndex: reader.index() };
      break;
    case codes["timeout-now"]:
      message = { type: "timeout-now", ...envelope };
      break;
    default:
      return failed("a message of an unknown kind");
  }
  return reader.finish({ message, images });
}

export const encodeRange = ({ first, runs, bytes, configurations }: EntryRange): HeadValue => [
  first,
  runs.flatMap((run) => [run.first, run.term]),
  bytes,
  configurations.map(encodeConfiguration),
];

export function readRange(reader: HeadReader): EntryRange {
  reader.enter();
  const first = reader.index();
  const runs: TermRun[] = [];
  const count = reader.enter();
  for (let nth = 0; nth < count; nth += 2) runs.push({ first: reader.index(), term: reader.term() });
  reader.leave();
  const bytes = reader.naturals();
  const configurations = reader.list(() => readConfiguration(reader));
  reader.leave();
  const range: EntryRange = { first, runs, bytes, configurations };
  if (!Number.isSafeInteger(first + bytes.length)) reader.reject("entries beyond the last index");
  if (reader.isValid) {
    const fault = rangeError(range);
    if (fault !== null) reader.reject(fault);
  }
  return range;
}

export const encodeSnapshot = ({ index, term, configuration }: Snapshot): readonly HeadValue[] => [
  index,
  term,
  encodeConfiguration(configuration),
];

export const readSnapshot = (reader: HeadReader): Snapshot => ({
  index: reader.index(),
  term: reader.term(),
  configuration: readConfiguration(reader),
});

const encodeConfiguration = ({ index, configuration: of }: IndexedConfiguration): HeadValue => [
  index,
  of.members.flatMap(({ id, address, voter, dataDirId = null }) => [id, address, voter, dataDirId]),
];

function readConfiguration(reader: HeadReader): IndexedConfiguration {
  reader.enter();
  const index = reader.index();
  const members: Member[] = [];
  const count = reader.enter();
  for (let nth = 0; nth < count; nth += 4) {
    members.push({ id: reader.id(), address: reader.text(), voter: reader.flag(), dataDirId: reader.optionalText() });
  }
  reader.leave();
  reader.leave();
  return { index, configuration: soundConfiguration(reader, members) };
}

function soundConfiguration(reader: HeadReader, members: readonly Member[]): Configuration {
  if (!reader.isValid) return noConfiguration;
  const made = configuration(members);
  if (made.ok) return made.value;
  reader.reject(made.error);
  return noConfiguration;
}

const encodeImage = ({ index, file, pageSize, pageCount, checksum }: ImageEntry): HeadValue => [
  index,
  file,
  pageSize,
  pageCount,
  checksum,
];

function readImage(reader: HeadReader): ImageEntry {
  reader.enter();
  const image: ImageEntry = {
    index: reader.index(),
    file: reader.fileName(),
    pageSize: reader.natural(),
    pageCount: reader.natural(),
    checksum: reader.uint64(),
  };
  reader.leave();
  return image;
}
