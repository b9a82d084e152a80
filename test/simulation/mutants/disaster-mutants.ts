import { alone, type Mutant, three } from "./mutant.ts";

const recoveries = { ...three, disasters: ["recovery", "recovery", "recovery"] } as const;

/** Bugs in automatic keys and in recoveries, which only a disaster reveals. */
export const disasterMutants: readonly Mutant[] = [
  {
    name: "refused-key-is-replaced",
    about: "the client repeats a write under a new key, although a proxy's copy has run",
    file: "src/core/client/http/sender.ts",
    from: "if (Object(error).key === undefined) this.#slots.release(idempotencyKey);",
    to: 'if (String(error).includes("older than")) return this.withAutomaticKey(write, signal, database);',
    where: { ...alone, disasters: ["lost receipts", "restore"] },
    seedsMax: 40,
  },
  {
    name: "lost-receipts-count-as-none",
    about: "a leader that has lost its receipts runs a retry again",
    file: "src/core/requests/deduplication/automatic-key-rules.ts",
    from: "ticket.index >= facts.forgottenIndex",
    to: "true",
    where: { ...alone, disasters: ["lost receipts", "lost receipts"] },
    seedsMax: 40,
  },
  {
    name: "ticket-of-another-cluster",
    about: "a restored cluster runs a write again that its backup already contains",
    file: "src/core/requests/deduplication/automatic-key-rules.ts",
    from: "const isOurs = ticket.history === facts.history && ticket.index <= facts.lastIndex;",
    to: "const isOurs = true;",
    where: { ...alone, uses: ["shipping"], disasters: ["restore", "restore"] },
    seedsMax: 40,
  },
  {
    name: "first-election-ends-early",
    about: "a survivor that was elected, but never copied, joins the next leader with a different database",
    file: "src/core/consensus/raft/raft.ts",
    from: "(!isForced && eraOf(message.term) === eraOf(own.term))",
    to: "this.#started.firstElection === null || eraOf(own.term) < 0",
    where: recoveries,
    seedsMax: 160,
  },
  {
    name: "contradicted-survivor-exits",
    about: "a survivor with entries that the leader lacks stops, although the cluster may need its vote",
    file: "src/core/server/restarting-node.ts",
    from: 'end.error.type === "superseded";',
    to: 'end.error.type === "superseded".toUpperCase();',
    where: recoveries,
    seedsMax: 40,
  },
  {
    name: "recovery-keeps-its-history",
    about: "a change stream resumes after a second recovery without a reset",
    file: "src/core/cluster/host/node-host.ts",
    from: "cluster ^ eraOf(term)",
    to: "cluster ^ (0 * eraOf(term))",
    where: recoveries,
    seedsMax: 160,
  },
];
