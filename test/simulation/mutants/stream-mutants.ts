import { alone, type Mutant, three } from "./mutant.ts";

/** Bugs in the streams of row changes. */
export const streamMutants: readonly Mutant[] = [
  {
    name: "id-skips-a-commit",
    about: "a client that comes again misses the commit after its last one",
    file: "src/core/cdc/event-text.ts",
    from: "? { index: logIndex(Number(index)), row: 0 }",
    to: "? { index: logIndex(Number(index) + 1), row: 0 }",
    where: { ...three, uses: ["streams"] },
    seedsMax: 80,
  },
  {
    name: "id-on-unfinished-commit",
    about: "a client that has a part of a commit goes on behind the whole",
    file: "src/core/cdc/event-text.ts",
    from: "const entry = row === 0 ? `${index}` : `${index + 1}.${row}`;",
    to: "const entry = row === 0 ? `${index}` : `${index + 1}`;",
    where: { ...alone, uses: ["streams"], favors: ["rewrite all"] },
    seedsMax: 200,
  },
  {
    name: "stream-hides-a-load",
    about: "nobody tells a client that the whole database was replaced",
    file: "src/core/cdc/change-feed.ts",
    from: 'add(this.reset(place, form, { reason: "load" }));',
    to: "",
    where: { ...three, uses: ["streams"], favors: ["load"] },
    seedsMax: 80,
  },
  {
    name: "webhook-begins-anew",
    about: "a new leader sends all changes again that are still recorded",
    file: "src/core/cdc/webhook.ts",
    from: "after: saved?.through ?? capture.since",
    to: "after: capture.since",
    where: { ...three, uses: ["webhook"] },
    seedsMax: 80,
  },
];
