/** service: the interface that a node offers to protocols and capabilities. */

export type { WatchedResult, WatchedResults } from "../storage/work/mod.ts";
export type { DirectWrite } from "../storage/writer/mod.ts";
export type { ClusterReports } from "./cluster-reports.ts";
export type { ClusterSettings, KeysOff, SettingsService, WebhookPosition } from "./cluster-settings.ts";
export type {
  CommittedEntry,
  CommittedLog,
  DatabaseVersion,
  LogFollower,
  LogSubscription,
} from "./committed-log.ts";
export type { LiveReads } from "./live-reads.ts";
export type { PlainObject, PlainStruct, PlainValue } from "./plain-value.ts";
export type { RowChanges, RowPiece, RowPosition, RowRead } from "./row-changes.ts";
export type {
  ActionReply,
  AnalyseCall,
  BackupCall,
  BackupFormat,
  BackupReply,
  BootReply,
  Caller,
  ChangesCall,
  ClusterReply,
  EventsCall,
  EventsReply,
  ForwardCall,
  LeaderReply,
  LoadCall,
  LoadFileReply,
  NodeReport,
  NodesCall,
  NodesReply,
  ProbeCall,
  ProcessVars,
  QueueCall,
  QueueReply,
  Readiness,
  ReadinessCall,
  ReadLevel,
  ReapReply,
  Refusal,
  RemoveCall,
  Reply,
  Service,
  SnapshotReply,
  StatementCall,
  StatementTerms,
  StatusReply,
  StepdownCall,
  WatchCall,
} from "./service.ts";
export type { Snapshot, Snapshots } from "./snapshots.ts";
