import { done, type LogIndex, logIndex, nodeId, type Outcome, term } from "../../base/mod.ts";
import type { Recovered } from "../../consensus/node/mod.ts";
import {
  type Configuration,
  forceConfiguration,
  type IndexedConfiguration,
  isForcedAt,
  type LogSummary,
  type TermRun,
} from "../../consensus/raft/mod.ts";
import type { FromEngine } from "../../storage/work/mod.ts";
import { decodeConfiguration, supersedes } from "../replication/mod.ts";

type RecoveredMessage = Extract<FromEngine, { type: "recovered" }>;

/** The membership in `node.json` or `peers.json`. */
export interface KnownConfiguration {
  readonly configuration: Configuration;
  /** `configuration` supersedes the membership entries through this index. */
  readonly index: LogIndex;
  /** True if an operator has forced it with `raft/peers.json`. It then replaces all membership entries. */
  readonly isForced: boolean;
}

/** The state that Raft starts with. */
interface RecoveredNode {
  readonly event: Recovered;
  /** The cluster that the log belongs to. Null: the log has no membership entry. */
  readonly clusterId: string | null;
}

/** Converts the engine's recovery report to the node's event. `entropy` is 32 random bits. Fails if the log is unusable. */
export function toRecoveredNode(
  recovered: RecoveredMessage,
  known: KnownConfiguration,
  entropy: number,
): Outcome<RecoveredNode> {
  const { hardState, log, lastIndex, checkpointIndex, readableFrom, frames, logBytes } = recovered;
  const configurations: IndexedConfiguration[] = [{ index: known.index, configuration: known.configuration }];
  const runs = termRuns(log.runs);
  const checkpointTerm = runs.findLast(({ first }) => first <= checkpointIndex)?.term ?? log.start.term;
  const checkpoint = { index: checkpointIndex, term: checkpointTerm };
  let clusterId: string | null = null;
  for (const membership of log.memberships) {
    const { index, body } = membership;
    const decoded = decodeConfiguration(body);
    if (!decoded.ok) return decoded;
    if (!supersedes(membership, known.index, checkpoint)) continue;
    clusterId = decoded.value.clusterId;
    // The configuration of a snapshot may never have been an entry.
    if (index === known.index) configurations.pop();
    configurations.push({ index, configuration: decoded.value.configuration });
  }
  const summary = { base: log.start, runs, bytes: log.entryBytes, configurations };
  const committed = logIndex(Math.max(readableFrom, recovered.commitMark?.index ?? 0));
  const start = known.isForced
    ? forceConfiguration(summary, known.configuration)
    : done({ log: withoutEntries(summary, known.index), commitIndex: atLeast(committed, known.index, lastIndex) });
  if (!start.ok) return start;
  const { votedFor } = hardState;
  const wasForced = known.index > 0 || known.configuration.members.length > 1;
  const event: Recovered = {
    type: "recovered",
    hardState: { term: hardState.term, votedFor: votedFor === null ? null : nodeId(votedFor) },
    log: start.value.log,
    lastIndex,
    checkpointIndex,
    commitIndex: start.value.commitIndex,
    pagesIndex: frames[frames.length - 1]?.index ?? checkpointIndex,
    logBytes,
    entropy,
    // Also true after a restart, when `peers.json` is gone but nothing later is known to be committed.
    isForced: wasForced && start.value.log.configurations.some((one) => isForcedAt(one, start.value.commitIndex)),
  };
  return done({ event, clusterId });
}

/** Tells the operator why a cluster that was recovered with `peers.json` may not elect a leader at once. */
export const firstElectionNotice = (lastIndex: LogIndex): string =>
  lastIndex === 0
    ? "this node has no data, so it waits for the other nodes of peers.json: start all of them, or list only those that are left"
    : `this node has data through entry ${lastIndex}, and waits for the other nodes of peers.json to find the newest`;

/** Hides the entries through `index` from Raft. They predate the forced membership, so other nodes get a snapshot instead. */
function withoutEntries(summary: LogSummary, index: LogIndex): LogSummary {
  const { base, runs, bytes, configurations } = summary;
  const skipped = Math.min(index - base.index, bytes.length);
  if (skipped <= 0) return summary;
  const start = logIndex(base.index + skipped);
  const before = runs.findLast(({ first }) => first <= start);
  const later = runs.filter(({ first }) => first > start);
  const isSplit = before !== undefined && skipped < bytes.length && later[0]?.first !== start + 1;
  return {
    base: { index: start, term: before?.term ?? base.term },
    runs: isSplit ? [{ first: logIndex(start + 1), term: before.term }, ...later] : later,
    bytes: Array.from(bytes).slice(skipped),
    configurations,
  };
}

/** The forced index counts as committed. */
const atLeast = (committed: LogIndex, forced: LogIndex, last: LogIndex): LogIndex =>
  committed >= forced || forced > last ? committed : forced;

/** Converts the columns that the engine sends to Raft's objects. */
function termRuns({ firsts, terms }: RecoveredMessage["log"]["runs"]): readonly TermRun[] {
  return Array.from(firsts, (first, position) => ({ first: logIndex(first), term: term(terms[position] ?? 0) }));
}
