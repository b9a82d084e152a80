/** consensus/metadata: the log as Raft sees it: terms, sizes and configurations of entries, without their bodies. */

export {
  type Configuration,
  type ConfigurationChange,
  changed,
  configuration,
  type IndexedConfiguration,
  isForcedAt,
  isOnlyVoter,
  isOtherDataDir,
  isVoter,
  type Member,
  memberOf,
  noConfiguration,
  votersChanged,
  votersOf,
} from "./configuration.ts";
export { type EntryId, type EntryRange, lastOf, rangeError, rangeFrom, type TermRun } from "./entry-range.ts";
export { LogMetadata, type LogSummary, type LogView, type Snapshot } from "./log-metadata.ts";
