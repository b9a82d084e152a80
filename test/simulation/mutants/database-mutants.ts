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
    file: `${room}/named-connection.ts`,
    from: "return schema.isIn(pages);",
    to: "return schema.hasLayoutOf(pages);",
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
    to: "if (!marked.isNamed && rows.number(above, id, 1) === 0) return free(rows, marked, limit);",
    where: { ...alone, uses: ["named databases"], favors: ["copy or drop"] },
    seedsMax: 60,
  },
];
