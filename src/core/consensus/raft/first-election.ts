/** The first election after a forced configuration (`raft/peers.json`), and what tells the histories of recoveries apart. */
import { logIndex, type NodeId, type Term, term } from "../../base/mod.ts";
import { type EntryId, lastOf } from "../metadata/mod.ts";
import type { Message } from "./messages.ts";

/** Election timeouts for which a server waits for voters that it hasn't heard from. Without data, it has less reason to trust a majority. */
const graceTimeouts = { withData: 10, withoutData: 30 };

/**
 * The terms of one *era*. A server whose log ends where its configuration was forced campaigns in the first term of a random later era.
 * So an era names one continuation of one survivor's log, and its entries can't be taken for those of a silent survivor or another recovery.
 */
const eraTerms = 2 ** 20;
export const eraChoices = 2 ** 16;

export const eraOf = (of: Term): number => Math.floor(of / eraTerms);
export const beginsEra = (of: Term): boolean => of % eraTerms === 0;
export const laterEraStart = (current: Term, skipped: number): Term => term((eraOf(current) + 1 + skipped) * eraTerms);

const isBehind = (log: EntryId, other: EntryId): boolean =>
  log.term < other.term || (log.term === other.term && log.index < other.index);

/**
 * Raft elects a leader with all committed entries only because a majority has stored them, which is no longer true after a loss of quorum.
 * So until its log grows, a server learns the others' logs from their PreVote requests, and supports only the newest. Any choice among such
 * logs is safe for Raft, because none has an entry of the recovered cluster.
 */
export class FirstElection {
  /** The last entry of the log when the configuration was forced: this server's, or that of the survivor whose snapshot it has installed. */
  readonly end: EntryId;
  /** The servers that already continue another log. This server votes for them, even if its own log looks newer. */
  readonly ahead = new Set<NodeId>();
  readonly #graceTicks: number;
  readonly #logEnds = new Map<NodeId, EntryId>();

  constructor(id: NodeId, end: EntryId, electionTimeoutTicks: number) {
    this.end = end;
    this.#graceTicks = electionTimeoutTicks * graceTimeouts[end.index === 0 ? "withoutData" : "withData"];
    this.#logEnds.set(id, end);
  }

  recordLog(id: NodeId, end: EntryId): void {
    this.#logEnds.set(id, end);
  }

  /** Returns whether no rival has a newer log than `end`. An empty log never gets the benefit of the doubt about a silent rival. */
  supports(end: EntryId, rivals: readonly NodeId[], nowTick: number): boolean {
    const mayIgnoreSilent = end.index > 0 && nowTick >= this.#graceTicks;
    return rivals.every((id) => {
      const other = this.#logEnds.get(id);
      return other === undefined ? mayIgnoreSilent : !isBehind(end, other);
    });
  }

  /** Returns whether the message offers a snapshot that would replace this server's entries, and is not known to contain them. */
  mayLoseEntriesTo(message: Message): boolean {
    const { end } = this;
    if (message.type !== "install-snapshot" || end.index === 0 || message.snapshot.index <= end.index) return false;
    // A later leader may have given up the log that it has told of.
    const leader = beginsEra(message.term) ? this.#logEnds.get(message.from) : undefined;
    return leader?.term !== end.term || leader.index < end.index;
  }
}

/**
 * Returns whether a leader's message proves that its log lacks the entry `own`. If that entry is where the configuration was forced,
 * any earlier index is proof, because a leader's log begins no earlier than the entry from which its recovery continues.
 */
export function contradicts(message: Message, own: EntryId, isForced: boolean): boolean {
  const conflicts = ({ index, term }: EntryId): boolean =>
    index === own.index ? term !== own.term : index > 0 && index < own.index && (isForced || term > own.term);
  if (message.type === "install-snapshot") return conflicts(message.snapshot);
  if (message.type !== "append-entries") return false;
  const { prevLogIndex, prevLogTerm, entries } = message;
  const index = logIndex(Math.min(own.index, lastOf(entries)));
  const run = entries.runs.findLast(({ first }) => first <= index);
  return (
    conflicts({ index: prevLogIndex, term: prevLogTerm }) || (run !== undefined && conflicts({ index, term: run.term }))
  );
}
