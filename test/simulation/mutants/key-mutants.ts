import { alone, type Mutant, three } from "./mutant.ts";

const file = "src/core/storage/writer/request-keys.ts";
const uses = ["idempotency keys"] as const;

/** Bugs in clients' idempotency keys. */
export const keyMutants: readonly Mutant[] = [
  {
    name: "unchanged-write-keeps-no-key",
    about: "a delayed copy of a failed compare-and-swap succeeds",
    file,
    from: "if (!request.kind.isHrana && runner.hasOnlyRead) return outcome;",
    to: "if (!runner.mayHaveChanged) return outcome;",
    where: { ...alone, uses },
    seedsMax: 40,
  },
  {
    name: "stale-sequence-runs",
    about: "a delayed copy runs again once its client has reused the key",
    file,
    from: "if (seq > receipt.seq) return null;",
    to: "if (seq !== receipt.seq) return null;",
    where: { ...alone, uses },
    seedsMax: 40,
  },
  {
    name: "replay-before-commit",
    about: "a retry, which changes no page, is answered from a key that is not committed yet",
    file: "src/core/consensus/node/cluster-node.ts",
    from: "this.#log.executed(event);",
    to: "this.#log.executed(event); if (event.jobId !== null && event.pagesIndex === null) this.#inFlight.settle(event.lastIndex, effects);",
    where: { ...three, uses },
    seedsMax: 40,
  },
  {
    name: "moved-request-keeps-key",
    about: "a request that must run alone leaves its key in the group, and is then taken for its own retry",
    file,
    from: 'if (outcome.type !== "done" || outcome.result.type !== "json") return outcome;',
    to: `if (outcome.type === "rerun") this.#store(connection, identity.key, { ...identity, failed: false, size: 0, answer: new Uint8Array() }, found.value === null);
      if (outcome.type !== "done" || outcome.result.type !== "json") return outcome;`,
    where: { ...alone, uses },
    seedsMax: 40,
  },
  {
    name: "unchanged-write-logs-no-receipt",
    about: "a delayed copy of a failed compare-and-swap with an automatic key succeeds",
    file: "src/core/storage/files/entry-appender.ts",
    from: "if (!store.isTouched && !hasReceipts(answers)) {",
    to: "if (!store.isTouched) {",
    where: { ...alone, uses },
    seedsMax: 60,
  },
  {
    name: "write-stays-without-key",
    about: "a write whose key finds no room is refused, but not undone",
    file,
    from: 'return { type: "undone", result: refusal(',
    to: 'return { type: "done", result: refusal(',
    where: { ...alone, uses },
    seedsMax: 40,
  },
];
