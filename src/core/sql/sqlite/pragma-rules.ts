/**
 * Rule for one PRAGMA in statements of clients. Requests share connections, and the node manages files, journal and
 * caches.
 */
export type PragmaRule =
  /** Allowed outside of transactions: changes the connection until `resetState` restores `initial`. `returnsValue` is as below. */
  | { readonly kind: "setting"; readonly initial: string; readonly returnsValue: boolean }
  /**
   * Reading is allowed, and setting is a no-op, because the node decides the value but applications and dumps routinely
   * set it. `returnsValue` is true if SQLite responds to setting it with the value in effect.
   */
  | { readonly kind: "fixed"; readonly returnsValue: boolean }
  /** Always returns `value`, and setting is a no-op. */
  | { readonly kind: "constant"; readonly value: string }
  /** Reading is allowed. Setting fails with the reason `why`. */
  | { readonly kind: "reading"; readonly why: string }
  /** Fails in every form with the reason `why`. */
  | { readonly kind: "refused"; readonly why: string };

const setting = (initial: string): PragmaRule => ({ kind: "setting", initial, returnsValue: false });
const answeringSetting = (initial: string): PragmaRule => ({ kind: "setting", initial, returnsValue: true });
const silent: PragmaRule = { kind: "fixed", returnsValue: false };
const answering: PragmaRule = { kind: "fixed", returnsValue: true };

/** Restored to `ConnectionOptions.foreignKeys`, not to the value in the table. */
export const foreignKeysPragma = "foreign_keys";
/** Restored to the value in the database file, not to the value in the table. */
export const autoVacuumPragma = "auto_vacuum";

/** Rules by lower-case name. All other PRAGMAs are allowed: they read, or change the database file within the transaction. */
export const pragmaRules: Readonly<Record<string, PragmaRule>> = {
  analysis_limit: answeringSetting("0"),
  auto_vacuum: setting("NONE"),
  automatic_index: setting("1"),
  busy_timeout: answeringSetting("0"),
  cache_size: silent,
  cache_spill: silent,
  case_sensitive_like: setting("0"),
  cell_size_check: setting("0"),
  checkpoint_fullfsync: setting("0"),
  count_changes: setting("0"),
  defer_foreign_keys: setting("0"),
  empty_result_callbacks: setting("0"),
  // SQLite's WASM build doesn't know it, but tools ask for it.
  encoding: { kind: "constant", value: "UTF-8" },
  foreign_keys: setting("0"),
  full_column_names: setting("0"),
  fullfsync: setting("0"),
  hard_heap_limit: answering,
  ignore_check_constraints: setting("0"),
  // As in WAL mode, reads and writes don't block each other. Applications check that they got this mode.
  journal_mode: { kind: "constant", value: "wal" },
  journal_size_limit: answering,
  legacy_alter_table: setting("0"),
  locking_mode: answering,
  max_page_count: answering,
  mmap_size: answering,
  page_size: silent,
  query_only: { kind: "reading", why: "whether a request may write is decided by where it is sent" },
  read_uncommitted: setting("0"),
  recursive_triggers: setting("0"),
  reverse_unordered_selects: setting("0"),
  schema_version: silent,
  secure_delete: answeringSetting("0"),
  short_column_names: setting("1"),
  soft_heap_limit: answering,
  synchronous: silent,
  temp_store: silent,
  temp_store_directory: silent,
  threads: answeringSetting("0"),
  trusted_schema: setting("1"),
  wal_autocheckpoint: answering,
  wal_checkpoint: { kind: "refused", why: "the Raft log is this database's journal" },
  // Only `runOnSchema` writes to the schema table.
  writable_schema: silent,
};
