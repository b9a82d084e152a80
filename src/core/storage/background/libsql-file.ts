import { done, failed, type Outcome } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import type { RunLimit } from "../../sql/results/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";
import { adoptVectorIndexes } from "../../sql/vectors/mod.ts";
import { WritableFilePages } from "../files/mod.ts";

/** Replaces libSQL's vector indexes in an uploaded file by ours. Returns its new number of pages. Throws FileError. */
export function convertLibsqlFile(
  sqlite: Sqlite,
  { file, pageSize, pageCount }: { readonly file: FileHandle; readonly pageSize: number; readonly pageCount: number },
  limit: RunLimit,
): Outcome<number> {
  // Our indexes are far smaller than libSQL's, unless the file was made to fill the disk.
  const store = new WritableFilePages(file, pageSize, pageCount, 2 * pageCount);
  const connection = sqlite.openWriter(store, { foreignKeys: false });
  // After an error the file is discarded, so it needs no journal.
  void connection.run("PRAGMA journal_mode=OFF");
  connection.setInterrupt(() => limit.stopReason() !== null);
  const error = adoptVectorIndexes(connection);
  connection.close();
  return error === null ? done(store.pageCount) : failed(error);
}
