/** The first election after a forced configuration (`raft/peers.json`). */
import type { NodeId } from "../../base/mod.ts";
import type { EntryId } from "../metadata/mod.ts";
import type { Message } from "./messages.ts";

/** Election timeouts for which a server waits for voters that it hasn't heard from. Without data, it has less reason to trust a majority. */
const graceTimeouts = { withData: 10, withoutData: 30 };

/** Terms that the first leader skips. A silent survivor may have entries of the next few, which would pass for that leader's. */
const skippedTerms = 1_000;

const isBehind = (log: EntryId, other: EntryId): boolean =>
  log.term < other.term || (log.term === other.term && log.index < other.index);

/**
 * Raft elects a leader with all committed entries only because a majority has stored them, which is no longer true after a loss of quorum.
 * So until its log grows, a server learns the others' logs from their PreVote requests, and supports only the newest. This only withholds
 * pre-votes, which is always safe.
 */
export class FirstElection {
  /** The last entry of this server's log when the configuration was forced. */
  readonly end: EntryId;
  readonly #graceTicks: number;
  readonly #logEnds = new Map<NodeId, EntryId>();

  constructor(id: NodeId, end: EntryId, electionTimeoutTicks: number) {
    this.end = end;
    this.#graceTicks = electionTimeoutTicks * graceTimeouts[end.index === 0 ? "withoutData" : "withData"];
    this.#logEnds.set(id, end);
  }

  /** The lowest term in which this server may lead. */
  get termMin(): number {
    return this.end.term + skippedTerms;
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
    const leader = this.#logEnds.get(message.from);
    return leader?.term !== end.term || leader.index < end.index;
  }

  /** Returns whether the message proves that its sender leads without entries that this server treats as committed. */
  isContradictedBy(message: Message): boolean {
    const { end } = this;
    const conflicts = ({ index, term }: EntryId): boolean =>
      index === end.index ? term !== end.term : index < end.index && term > end.term;
    if (message.type === "install-snapshot") return message.term < end.term || conflicts(message.snapshot);
    if (message.type !== "append-entries") return false;
    return (
      message.term < end.term ||
      conflicts({ index: message.prevLogIndex, term: message.prevLogTerm }) ||
      message.entries.runs.some(({ first, term }) => conflicts({ index: first, term }))
    );
  }
}
