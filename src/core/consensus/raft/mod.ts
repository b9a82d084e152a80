/** consensus/raft: Raft as a synchronous state machine; holds no entries, only their terms and sizes. */

export {
  type Configuration,
  type ConfigurationChange,
  changed,
  configuration,
  type EntryId,
  type EntryRange,
  type IndexedConfiguration,
  isForcedAt,
  isOnlyVoter,
  isOtherDataDir,
  isVoter,
  type LogSummary,
  type LogView,
  lastOf,
  type Member,
  memberOf,
  noConfiguration,
  rangeError,
  type Snapshot,
  type TermRun,
  votersOf,
} from "../metadata/mod.ts";
export { eraOf } from "./first-election.ts";
export {
  type Admission,
  checkRaftOptions,
  defaultRaftOptions,
  type Epoch,
  type HardState,
  type JobId,
  type RaftInput,
  type RaftOptions,
  type RaftOutput,
  type ReadRequester,
  type Refusal,
  type RoleName,
} from "./interface.ts";
export { forceConfiguration } from "./membership.ts";
export type { AppendEntries, InstallSnapshot, Message, PreVote } from "./messages.ts";
export { Raft } from "./raft.ts";
export type { RaftStatus } from "./state.ts";
