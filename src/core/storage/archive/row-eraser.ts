import type { LogIndex } from "../../base/mod.ts";
import { type ArchivedPiece, type IsErased, RowCutter } from "../rows/mod.ts";
import type { RowArchive } from "./row-archive.ts";

/** The time during which one database has one name. */
interface Tenure {
  /** The same database under its previous name. */
  readonly former: Tenure | null;
  /** The files that have its changes. */
  readonly files: Set<LogIndex>;
  /** The position of the record that ends it. */
  end: { readonly index: number; readonly row: number };
  isDropped: boolean;
}

const begun = (former: Tenure | null): Tenure => ({
  former,
  files: new Set(),
  end: { index: Number.POSITIVE_INFINITY, row: 0 },
  isDropped: false,
});

/** Returns a piece without the changes for which `isErased` holds. */
function filtered(piece: ArchivedPiece, isErased: IsErased): ArchivedPiece {
  let { changes } = piece;
  const cutter = new RowCutter(
    Number.POSITIVE_INFINITY,
    (cut) => {
      changes = cut.changes;
    },
    (database, row, reset) => isErased(database, piece.firstRow + row, reset),
  );
  cutter.add(piece.changes);
  cutter.end();
  return { ...piece, changes };
}

/** Finds out from the resets in the archive which changes belong to dropped databases, under any of their names. */
class Tenures {
  /** Oldest first. The last one of each name has not ended. */
  readonly #byName = new Map<string, Tenure[]>();
  /** The tenure that the last change has ended, and whether that change has repeated the record (`resetReasons`). */
  #ended: { readonly name: string; readonly tenure: Tenure; readonly isRename: boolean } | null = null;

  note(file: LogIndex, piece: ArchivedPiece): void {
    filtered(piece, (name, row, reset) => {
      const ended = this.#ended;
      this.#ended = null;
      const tenures = this.#byName.getOrInsertComputed(name, () => [begun(null)]);
      const tenure = tenures.at(-1) ?? begun(null);
      if (reset === undefined) tenure.files.add(file);
      else if (reset === "created" && ended?.isRename === true) tenures.splice(-1, 1, begun(ended.tenure));
      else if (reset === "dropped" && ended?.name === name) {
        ended.tenure.isDropped = false;
        this.#ended = { ...ended, isRename: true };
      } else if (reset === "dropped") {
        tenure.end = { index: piece.index, row };
        tenure.isDropped = true;
        tenures.push(begun(null));
        this.#ended = { name, tenure, isRename: false };
      }
      return false;
    });
  }

  /** Returns the files that have changes of dropped databases. Call it once, after the last `note`. */
  conclude(): ReadonlySet<LogIndex> {
    const all = [...this.#byName.values()].flat();
    for (const { isDropped, former } of all)
      for (let one = former; isDropped && one !== null && !one.isDropped; one = one.former) one.isDropped = true;
    return new Set(all.flatMap(({ isDropped, files }) => (isDropped ? [...files] : [])));
  }

  /** Resets are kept, because they end the streams of consumers that have not reached them yet. */
  erase(piece: ArchivedPiece): ArchivedPiece {
    const { index } = piece;
    return filtered(piece, (name, row, reset) => {
      const tenure = this.#byName.get(name)?.find(({ end }) => (end.index - index || end.row - row) > 0);
      return reset === undefined && tenure?.isDropped === true;
    });
  }
}

/** Erases the changes of dropped databases from an archive, and pauses after each file. Throws FileError. */
export function* eraseDropped(archive: RowArchive): Generator<void, void> {
  const tenures = new Tenures();
  for (const file of archive.files) {
    // The missed changes may have dropped any database, so delete the file. Consumers ask other members, or are told of a gap.
    if (!archive.visit(file, (piece) => tenures.note(file, piece))) archive.removeThrough(file);
    yield;
  }
  for (const file of tenures.conclude()) {
    archive.rewrite(file, (piece) => tenures.erase(piece));
    yield;
  }
}
