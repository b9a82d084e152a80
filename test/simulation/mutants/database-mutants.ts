import { alone, type Mutant } from "./mutant.ts";

const room = "src/core/storage/databases";

/** Bugs in named databases. */
export const databaseMutants: readonly Mutant[] = [
  {
    name: "switch-keeps-stamp",
    about: "a database is read from the page cache of its neighbour",
    file: `${room}/database-pages.ts`,
    from: "if (this.#isOutdated) this.stamp = (this.stamp + stampStep) >>> 0;",
    to: "",
    where: { ...alone, uses: ["named databases"] },
    seedsMax: 40,
  },
  {
    name: "switch-keeps-schema",
    about: "a database is used with the schema of its neighbour, which has the same version",
    file: `${room}/schema-connection.ts`,
    from: "target.schema?.equals(opened.schema) === true &&",
    to: "target.schema?.version === opened.schema?.version &&",
    where: { ...alone, uses: ["named databases"] },
    seedsMax: 40,
  },
  {
    name: "relocation-keeps-roots",
    about: "a database is used with the root pages of a neighbour that has the same definitions",
    file: "src/core/sql/placement/parsed-trees.ts",
    from: "if (row !== undefined) view.setUint32(",
    to: "if (row === 0) view.setUint32(",
    where: { ...alone, uses: ["named databases"] },
    seedsMax: 40,
  },
  {
    name: "undo-keeps-connection",
    about: "the writes of an undone group stay in their named database, and run again",
    file: "src/core/storage/writer/group-runner.ts",
    from: "this.#writer.named.close();",
    to: "",
    where: { ...alone, uses: ["named databases"], favors: ["undone group"] },
    seedsMax: 40,
  },
  {
    name: "sweep-frees-base",
    about: "the pages that a database shares go with its dropped copy",
    file: `${room}/sweep.ts`,
    from: "if (!marked.isNamed && child === 0) return free(rows, marked, limit);",
    to: "if (!marked.isNamed && childOf(rows, id, 1) === 0) return free(rows, marked, limit);",
    where: { ...alone, uses: ["named databases"], favors: ["copy or drop"] },
    seedsMax: 60,
  },
  {
    name: "writes-outrun-merges",
    about: "a database's large writes leave layers faster than they are merged, so that the file keeps growing",
    file: `${room}/sweep.ts`,
    from: "for (const [id, pageCount] of rows.layeredWrites) {",
    to: "for (const [id, pageCount] of new Map<number, number>()) {",
    where: { ...alone, uses: ["rewrites"] },
    seedsMax: 10,
  },
  {
    name: "commit-skips-piece",
    about: "a commit in pieces loses some of its pages",
    file: "src/core/requests/local/commit-pieces.ts",
    from: "this.#writingCount = Math.ceil(pgnos.length / this.#piecePages);",
    to: "this.#writingCount = Math.ceil(pgnos.length / this.#piecePages) - 3;",
    where: { ...alone, uses: ["named databases", "long writes"], favors: ["long write"] },
    seedsMax: 20,
  },
  {
    name: "long-write-loses-receipt",
    about: "a write that ran beside the writer is applied again when its client retries",
    file: "src/core/storage/writer/job-runner.ts",
    from: "job.receipt = answer.receipt;",
    to: "",
    where: { ...alone, uses: ["named databases", "long writes", "idempotency keys"] },
    seedsMax: 40,
  },
];
