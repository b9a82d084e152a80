/** The definitions of internal tables. They are part of the data format, and a loaded file must have exactly these. */
export const ownTables = {
  /** `time` is in Unix seconds. `answer` is NULL if it was too long, and an LZ4 block if it is shorter than `size`. */
  sqlite_requests: `CREATE TABLE sqlite_requests(key BLOB PRIMARY KEY, seq INTEGER, digest INTEGER, time INTEGER,
  failed INTEGER, size INTEGER, answer BLOB) WITHOUT ROWID`,
} as const;
