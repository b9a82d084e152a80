/** Raft messages of every kind for fast-check. */
import * as fc from "fast-check";
import { type LogIndex, logIndex, type NodeId, nodeId, type Term, term } from "../../../../src/core/base/mod.ts";
import {
  type Configuration,
  configuration,
  type EntryRange,
  type IndexedConfiguration,
  type Message,
} from "../../../../src/core/consensus/raft/mod.ts";
import type { DecodedMessage } from "../../../../src/core/peers/wire/mod.ts";

export const ids: fc.Arbitrary<NodeId> = fc.string({ minLength: 1, maxLength: 8 }).map(nodeId);
export const indexes: fc.Arbitrary<LogIndex> = fc.oneof(fc.nat(1000), fc.maxSafeNat()).map(logIndex);
export const terms: fc.Arbitrary<Term> = fc.oneof(fc.nat(1000), fc.maxSafeNat()).map(term);

export const configurations: fc.Arbitrary<Configuration> = fc
  .uniqueArray(
    fc.record({
      id: ids,
      address: fc.string(),
      voter: fc.boolean(),
      dataDirId: fc.option(fc.string(), { nil: undefined }),
    }),
    { selector: ({ id }) => id },
  )
  .map((members) => {
    const made = configuration(members);
    if (!made.ok) throw new Error(made.error);
    return made.value;
  });

const ranges: fc.Arbitrary<EntryRange> = fc
  .record({
    first: fc.integer({ min: 1, max: 2 ** 50 }),
    bytes: fc.array(fc.nat(1_000_000), { maxLength: 50 }),
    runStarts: fc.uniqueArray(fc.nat(49), { maxLength: 5 }),
    firstTerm: fc.integer({ min: 1, max: 2 ** 50 }),
    held: fc.uniqueArray(fc.tuple(fc.nat(49), configurations), { maxLength: 3, selector: ([at]) => at }),
  })
  .map(({ first, bytes, runStarts, firstTerm, held }) => {
    const starts = [...new Set([0, ...runStarts])].filter((at) => at < bytes.length).sort((one, other) => one - other);
    const inside = held.filter(([at]) => at < bytes.length).sort(([one], [other]) => one - other);
    return {
      first: logIndex(first),
      runs: starts.map((at, nth) => ({ first: logIndex(first + at), term: term(firstTerm + nth) })),
      bytes,
      configurations: inside.map(([at, of]) => ({ index: logIndex(first + at), configuration: of })),
    };
  });

const indexed: fc.Arbitrary<IndexedConfiguration> = fc.record({ index: indexes, configuration: configurations });
const envelope = { from: ids, to: ids, term: terms };
const vote = { lastLogIndex: indexes, lastLogTerm: terms };

export const messages: fc.Arbitrary<Message> = fc.oneof(
  fc.record({ type: fc.constant("pre-vote" as const), ...envelope, ...vote }),
  fc.record({
    type: fc.constant("pre-vote-response" as const),
    ...envelope,
    proposedTerm: terms,
    voteGranted: fc.boolean(),
  }),
  fc.record({ type: fc.constant("request-vote" as const), ...envelope, ...vote, leadershipTransfer: fc.boolean() }),
  fc.record({ type: fc.constant("request-vote-response" as const), ...envelope, voteGranted: fc.boolean() }),
  fc.record({
    type: fc.constant("append-entries" as const),
    ...envelope,
    prevLogIndex: indexes,
    prevLogTerm: terms,
    entries: ranges,
    leaderCommit: indexes,
    round: fc.maxSafeNat(),
  }),
  fc.record({
    type: fc.constant("append-entries-response" as const),
    ...envelope,
    success: fc.boolean(),
    prevLogIndex: indexes,
    matchIndex: indexes,
    hintIndex: indexes,
    hintTerm: terms,
    round: fc.maxSafeNat(),
  }),
  fc.record({
    type: fc.constant("install-snapshot" as const),
    ...envelope,
    snapshot: fc.record({ index: indexes, term: terms, configuration: indexed }),
  }),
  fc.record({ type: fc.constant("install-snapshot-response" as const), ...envelope, matchIndex: indexes }),
  fc.record({ type: fc.constant("timeout-now" as const), ...envelope }),
);

const images = fc.array(
  fc.record({
    index: indexes,
    file: fc.stringMatching(/^[a-z0-9]{1,20}\.sqlite$/),
    pageSize: fc.constantFrom(512, 4096, 65_536),
    pageCount: fc.nat(2 ** 32 - 1),
    checksum: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
  }),
  { maxLength: 3 },
);

export const carried: fc.Arbitrary<DecodedMessage> = fc
  .tuple(messages, fc.option(images))
  .map(([message, some]) => ({ message, images: message.type === "append-entries" ? some : null }));
