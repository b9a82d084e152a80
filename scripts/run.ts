/** Starts a benchmark or a stress test by its name: `npm run bench -- NAME OPTIONS`, `npm run stress -- NAME OPTIONS`. */

const programs: Readonly<Record<string, readonly string[]>> = {
  bench: [
    "catch-up",
    "edge",
    "guests",
    "import",
    "keys",
    "library",
    "locks",
    "maintenance",
    "many-tenants",
    "memory",
    "ordinary-day",
    "outbox",
    "outbox-view",
    "scan",
    "sweep",
    "tenant-guests",
    "tenants",
    "tokens",
    "transactions",
    "vectors",
    "wear",
  ],
  stress: ["compare", "crowd", "fuzz", "greedy-clients", "nemesis", "raft-sim", "small-machine", "soak"],
};

const [kind = "", first] = process.argv.slice(2);
const names = programs[kind] ?? [];
// With options but no name, `npm run bench` compares quolite with rqlite.
const isComparison = kind === "bench" && first?.startsWith("-") === true;
if (!isComparison && !names.includes(first ?? "")) {
  console.error(`npm run ${kind} -- NAME: expected one of ${names.join(", ")}, found ${first ?? "none"}`);
  console.error(
    kind === "bench" ? "to compare with rqlite, see npm run bench -- --help" : "the simulator is npm run sim",
  );
  process.exit(2);
}
// The programs parse `process.argv` themselves.
process.argv.splice(2, isComparison ? 1 : 2);
await import(`./${kind}/${isComparison ? "bench" : first}.ts`);
