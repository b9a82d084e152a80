import { alone, type Mutant, three } from "./mutant.ts";

/** Bugs in live queries. */
export const watchMutants: readonly Mutant[] = [
  {
    name: "watch-keeps-cache",
    about: "a live query reads old pages from SQLite's cache",
    file: "src/core/storage/files/recorded-pages.ts",
    from: "this.#lastStamp = (this.#lastStamp + 1) >>> 0;",
    to: "",
    where: { ...alone, uses: ["live queries"] },
    seedsMax: 20,
  },
  {
    name: "watch-misses-commit-during-run",
    about: "a commit that comes while a live query runs does not run it again",
    file: "src/core/cdc/live-queries.ts",
    from: "queries[nth]?.ran(result, index, firstPage, nowMs)",
    to: "queries[nth]?.ran(result, this.#index, firstPage, nowMs)",
    where: { ...three, uses: ["live queries"] },
    seedsMax: 40,
  },
  {
    name: "watch-ignores-first-page",
    about: "a live query that depends on page 1 alone never runs again",
    file: "src/core/cdc/live-query.ts",
    from: "this.isStale ||= index > this.#index && firstPage !== this.#firstPage;",
    to: "",
    where: { ...alone, uses: ["live queries"] },
    seedsMax: 20,
  },
];
