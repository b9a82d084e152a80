import { alone, type Mutant, three } from "./mutant.ts";

const dir = "src/core/server/leases";
const uses = ["leases"] as const;

/** Bugs in leases. */
export const leaseMutants: readonly Mutant[] = [
  {
    name: "deposed-leader-renews",
    about: "a leader that wakes from a pause renews a lease whose deadline its successor keeps",
    file: `${dir}/lease-keeper.ts`,
    from: 'internalOptions("linearizable", options)',
    to: 'internalOptions("weak", options)',
    where: { ...three, uses },
    seedsMax: 40,
  },
  {
    name: "deposed-leader-expires",
    about: "a former leader keeps its deadlines, and forwards the expiry of a lease that was renewed elsewhere",
    file: `${dir}/leases.ts`,
    from: "this.keeper?.end();\n      this.keeper = leads ? new LeaseKeeper(context, ports) : null;",
    to: `const statements: typeof context.local.statements = (work, caller) =>
        work.kind.type === "statements" && work.kind.isWrite && work.kind.isHrana && cluster.role !== "leader"
          ? service.submit({ kind: work.kind, body: work.body as Uint8Array<ArrayBuffer>, requestOptions: { ...work.requestOptions, linearizableTimeoutMs: 0, timeoutMs: 5_000, redirect: false } }, { ...caller, authorization: null })
          : context.local.statements(work, caller);
      if (context.closing.aborted) this.keeper?.end();
      this.keeper = leads ? new LeaseKeeper({ ...context, local: { statements } }, ports) : null;`,
    where: { ...three, uses },
    seedsMax: 40,
  },
  {
    name: "expiring-lease-renewed",
    about: "a client is told that it holds a lease whose row is being deleted",
    file: `${dir}/lease-timers.ts`,
    from: "if (timer?.isExpiring) return false;",
    to: "",
    where: { ...alone, uses },
    seedsMax: 60,
  },
  {
    name: "load-replaces-leases",
    about: "a load revives the leases of its file, and ends the present ones",
    file: "src/core/storage/writer/named-commits.ts",
    from: "const fault = carryLeases(rows);",
    to: "const fault = carryLeases.length > 0 ? null : carryLeases(rows);",
    where: { ...alone, uses },
    seedsMax: 20,
  },
  {
    name: "new-leader-overlooks-leases",
    about: "after an election, a dead holder's lease in a named database never ends",
    file: `${dir}/lease-keeper.ts`,
    from: "followed.isMarked ||= await this.#mark(database, true);",
    to: "followed.isMarked = true;",
    where: { ...three, uses },
    seedsMax: 40,
  },
];
