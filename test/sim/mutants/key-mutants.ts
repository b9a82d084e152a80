import { alone, type Mutant, three } from "./mutant.ts";

const file = "src/core/storage/writer/request-keys.ts";
const uses = ["idempotency keys"] as const;

/** Bugs in clients' idempotency keys. */
export const keyMutants: readonly Mutant[] = [
  {
    name: "unchanged-write-keeps-no-key",
    about: "a delayed copy of a failed compare-and-swap succeeds",
    file,
    from: "if (isRead) return outcome;",
    to: "if (isRead || !job.mayHaveChanged) return outcome;",
    where: { ...alone, uses },
    seedsMax: 40,
  },
  {
    name: "stale-sequence-runs",
    about: "a delayed copy runs again once its client has reused the key",
    file,
    from: 'if (seq > storedSeq) return "older";',
    to: 'if (seq !== storedSeq) return "older";',
    where: { ...alone, uses },
    seedsMax: 40,
  },
  {
    name: "replay-before-commit",
    about: "a retry, which changes no page, is answered from a key that is not committed yet",
    file: "src/core/consensus/node/cluster-node.ts",
    from: "this.#log.executed(event);",
    to: "this.#log.executed(event); if (event.ticket !== null && event.pagesIndex === null) this.#inFlight.settle(event.lastIndex, effects);",
    where: { ...three, uses },
    seedsMax: 40,
  },
  {
    name: "moved-request-keeps-key",
    about: "a request that must run alone leaves its key in the group, and is then taken for its own retry",
    file,
    from: 'if (outcome.type !== "done" || outcome.result.type !== "json") return outcome;',
    to: `if (outcome.type === "move") this.#store(connection, print, { type: "json", body: new Uint8Array(), failed: false }, known !== "older");
      if (outcome.type !== "done" || outcome.result.type !== "json") return outcome;`,
    where: { ...alone, uses },
    seedsMax: 40,
  },
  {
    name: "write-stays-without-key",
    about: "a write whose key finds no room is refused, but not undone",
    file,
    from: 'return { type: "undone", result: keyRefusal(',
    to: 'return { type: "done", result: keyRefusal(',
    where: { ...alone, uses },
    seedsMax: 40,
  },
];
