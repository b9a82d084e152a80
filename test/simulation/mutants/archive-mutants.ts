import { alone, type Mutant, three } from "./mutant.ts";

/** Bugs on the way of row changes from the log to their readers. */
export const archiveMutants: readonly Mutant[] = [
  {
    name: "changes-before-commit",
    about: "readers get the changes of entries that may yet be cut off",
    file: "src/core/cluster/replication/recent-rows.ts",
    from: "if (entry.index > through) break;",
    to: "",
    where: { ...three, uses: ["webhook"], suffers: "isolation" },
    seedsMax: 40,
  },
  {
    name: "load-is-silent",
    about: "readers on followers are not told that the database was replaced",
    file: "src/core/storage/files/entry-appender.ts",
    from: "if (entry.kind === EntryKind.image) this.newRows.addLoad(index);",
    to: "",
    where: { ...three, uses: ["webhook"], favors: ["load"] },
    seedsMax: 80,
  },
  {
    name: "cursor-off-by-one",
    about: "readers get the last entry that they have once more",
    file: "src/core/cluster/replication/recent-rows.ts",
    from: "(this.#committed[place]?.index ?? 0) <= index",
    to: "(this.#committed[place]?.index ?? 0) < index",
    where: { ...alone, uses: ["webhook"] },
    seedsMax: 80,
  },
  {
    name: "archive-skips-recovered-tail",
    about: "after a start, the archive lacks what the log has beyond its end",
    file: "src/core/storage/archive/row-archiver.ts",
    from: "if (this.#archive === null) this.#open();",
    to: "if (this.#archive === null) {\n      this.#open();\n      (this.#archive as RowArchive | null)?.cover(command.through);\n    }",
    where: { ...alone, uses: ["webhook"], suffers: "power loss" },
    seedsMax: 80,
  },
  {
    name: "log-dropped-before-archive",
    about: "a checkpoint drops entries whose changes are nowhere else",
    file: "src/core/cluster/host/node-host.ts",
    from: "this.rowChanges.beforeCheckpoint();",
    to: "",
    where: { ...alone, uses: ["webhook"] },
    seedsMax: 80,
  },
];
