/** storage/archive: keeps captured row changes in separate files, which outlive the log. */
export type { FoundPieces, LaterPieces } from "./row-archive.ts";
export { type ArchiveOptions, RowArchive } from "./row-archive.ts";
export { type ArchiveCommand, RowArchiver } from "./row-archiver.ts";
