/**
 * Every file that a node keeps in its data directory, and its kind. Code that gives up data names kinds instead of files (`clearFiles`), so
 * a new file needs only a row in `layout`. The simulator fails if a node creates a file without one.
 *
 * The names are here because the main thread needs them without loading `storage/files`.
 */

/** The database at the last checkpoint. */
export const databaseFile = "db.sqlite";
export const checkpointFile = "checkpoint";
export const hardStateFile = "hard-state";
/** Records a truncation of the log in progress. */
export const truncationFile = "truncation";
/** Records an installed snapshot, until a checkpoint record supersedes it. */
export const snapshotFile = "snapshot";
/** Records a database of another history, which replaces all data at the next start. */
export const replacementFile = "replacement";
export const receiptsFile = "receipts";
/** Records how much of the log is known to be committed. */
export const commitMarkFile = "committed";
/** The indexes of the last erasures that the node has completed, one in each line and the newest first. */
export const erasuresFile = "erased";
/** Only 0.8.0 has written it. It is cleared with the saved copies that it describes. */
export const lostDatabasesFile = "lost-databases";
/** A saved copy while dropped databases are erased from it. */
export const erasureDraftFile = "erasure.tmp";
/** Another node's database while it is being fetched: as a whole, or only the pages that differ. */
export const fetchFile = "fetch.tmp";
export const patchDraftFile = "patch.tmp";
/** A patch takes the number of the image whose place it takes. */
export const patchNameOf = (image: string): string => image.replace(/\.sqlite$/, ".patch");
export const imageNameOf = (patch: string): string => patch.replace(/\.patch$/, ".sqlite");
export const isPatchName = (name: string): boolean => name.endsWith(".patch");
/** What a hub has confirmed to a guest's outbox, and whether it has lost any of that. */
export const confirmedWritesFile = "confirmed-writes";
export const logDir = (dir: string): string => `${dir}/log`;

/** Directory of the archived row changes (`RowArchive`). Missing or empty while change capture is off. */
export const changesDir = (dir: string): string => `${dir}/changes`;

/** Directory with the damaged data of a node that never votes, until the node has a new copy. */
export const damagedDir = (dir: string): string => `${dir}/damaged`;

/** Exists while `damagedDir` holds what the node itself has moved there. Otherwise that directory may be an operator's. */
export const setAsideMark = (dir: string): string => `${dir}/raft/set-aside`;

/** The names of saved copies, by what has made the node give them up. The last two are directories. */
export const savedNames = {
  replacement: /^replaced(?:-\d+)?\.sqlite$/,
  recovery: /^before-recovery-[\da-f]+\.sqlite$/,
  damage: /^damaged$/,
  repair: /^damaged-\d+$/,
} as const;
export type SaveCause = keyof typeof savedNames;

export type FileKind =
  /** The entries since the checkpoint, and the row changes of earlier ones. */
  | "log"
  /** Empty segments for the log. */
  | "spare"
  /** The database at the checkpoint, and the records that tie it to the log. */
  | "checkpoint"
  /** A database that was loaded or downloaded, whole or as a patch, and has not become `db.sqlite` yet. */
  | "image"
  /** Raft's term and vote. */
  | "vote"
  /** The order to adopt an image of another history. */
  | "replacement"
  /** Who the node is, and what it knows about its cluster. */
  | "identity"
  /** Tells the next start to give up the data, or that it was given up. */
  | "mark"
  /** Data that the node has given up, kept for the operator. */
  | "saved"
  /** Bookkeeping and scratch files, which the node can do without. */
  | "local"
  /** A guest's writes for the hub, which outlast every copy of the database. */
  | "outbox"
  | "lock";

/** The directories in the order in which they are cleared. The identity is last, so that an interrupted command still finds it. */
export const directories = ["log", "changes", "outbox", "", "raft", "lock"] as const;
export type Directory = (typeof directories)[number];

export const pathOf = (dataDir: string, directory: Directory): string =>
  directory === "" ? dataDir : `${dataDir}/${directory}`;

type Row = readonly [name: string | RegExp, kind: FileKind];

/** The first row that matches a name applies. */
const layout: Record<Directory, readonly Row[]> = {
  log: [
    [/^spare-/, "spare"],
    [/./, "log"],
  ],
  changes: [[/./, "log"]],
  outbox: [[/./, "outbox"]],
  "": [
    [databaseFile, "checkpoint"],
    ["db.sums", "checkpoint"],
    [checkpointFile, "checkpoint"],
    [snapshotFile, "checkpoint"],
    [truncationFile, "checkpoint"],
    [receiptsFile, "checkpoint"],
    [commitMarkFile, "checkpoint"],
    [/^image-\d+\.(?:sqlite|sums|patch)$/, "image"],
    [hardStateFile, "vote"],
    [replacementFile, "replacement"],
    [savedNames.replacement, "saved"],
    [savedNames.recovery, "saved"],
    [lostDatabasesFile, "saved"],
    [confirmedWritesFile, "outbox"],
    [/^(?:replaced|before-recovery)\.new$/, "local"],
    [erasuresFile, "local"],
    [erasureDraftFile, "local"],
    ["maintenance", "local"],
    [/^reserve(?:-spent|\.tmp)?$/, "local"],
    [/^(?:fetch|patch|temporary-[\da-f]+)\.tmp$/, "local"],
    [/^pending(?:-quick)?\.tmp(?:-rows)?$/, "local"],
    [/^(?:upload|vacuum|transaction|overlay)-\d+(?:-\d+)?\.tmp(?:-rows)?$/, "local"],
  ],
  raft: [
    [/^(?:superseded|damaged|set-aside|misfit|reassigned)$/, "mark"],
    [/^(?:node|replica|recovery|abilities|peers)\.json$/, "identity"],
    ["peers.info", "identity"],
    ["secured", "identity"],
    ["second-cluster", "identity"],
    ["scope", "identity"],
    ["lost-entries", "identity"],
    ["pledge", "identity"],
    [/^[a-z-]+\.(?:conflict|standby)$/, "identity"],
  ],
  lock: [["held", "lock"]],
};

/** Returns null for a file that no node creates. A file is replaced by way of a draft, which has its name with `.new`. */
export function kindOf(directory: Directory, name: string): FileKind | null {
  const row = layout[directory].find(([one]) => (typeof one === "string" ? one === name : one.test(name)));
  if (row !== undefined) return row[1];
  return name.endsWith(".new") && kindOf(directory, name.slice(0, -".new".length)) !== null ? "local" : null;
}

/** Returns the directories that can have files of these kinds. */
export const directoriesWith = (kinds: readonly FileKind[]): readonly Directory[] =>
  directories.filter((directory) => layout[directory].some(([, kind]) => kinds.includes(kind)));

/** Returns the fixed names that files of a kind have in the data directory itself. */
export const namesOf = (wanted: FileKind): readonly string[] =>
  layout[""].flatMap(([name, kind]) => (kind === wanted && typeof name === "string" ? [name] : []));
