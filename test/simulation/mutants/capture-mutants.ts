import { alone, type Mutant } from "./mutant.ts";

/** Bugs in the recording of row changes. */
export const captureMutants: readonly Mutant[] = [
  {
    name: "capture-keeps-cached-statements",
    about: "a writer that was open before row changes are recorded goes on without",
    file: "src/core/storage/writer/writer.ts",
    from: "if (this.#opened !== null && this.#opened.isCaptured === (this.#observer !== null)) return",
    to: "if (this.#opened !== null) return",
    where: alone,
    seedsMax: 80,
  },
  {
    name: "rollback-to-keeps-changes",
    about: "changes that SQLite has undone stay in the entry",
    file: "src/core/storage/files/pending-rows.ts",
    from: "this.#cut(this.#marksOf(source).savepoints[number] ?? this.#nested.committed);",
    to: "",
    where: { ...alone, uses: ["webhook"], favors: ["transaction", "batch"] },
    seedsMax: 80,
  },
  {
    name: "mark-forgets-tables",
    about: "a table whose description was taken back is not described again",
    file: "src/core/storage/files/pending-rows.ts",
    from: "this.#tables.length = tables;",
    to: "",
    where: { ...alone, uses: ["webhook"] },
    seedsMax: 80,
  },
  {
    name: "changes-name-no-database",
    about: "the changes of named databases count as those of the first one",
    file: "src/core/storage/files/pending-rows.ts",
    from: "if (database !== this.#database) this.encoder.database(database);",
    to: "",
    where: { ...alone, uses: ["named databases"] },
    seedsMax: 40,
  },
  {
    name: "inline-writer-captures-nothing",
    about: "only the engine thread records row changes",
    file: "src/core/storage/writer/inline-writer.ts",
    from: "appender.pendingRows.capture(lease.isCapturing);",
    to: "",
    where: { ...alone, uses: ["webhook"], favors: ["marks in a row"] },
    seedsMax: 40,
  },
];
