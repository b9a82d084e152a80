/** Starts a benchmark or a stress test by its name: `npm run bench -- NAME OPTIONS`, `npm run stress -- NAME OPTIONS`. */

const programs: Readonly<Record<string, readonly string[]>> = {
  bench: ["catch-up", "import", "keys", "library", "locks", "maintenance", "memory", "scan", "tokens", "transactions"],
  stress: ["crowd", "fuzz", "greedy-clients", "nemesis", "raft-sim", "small-machine", "soak"],
};

const [kind = "", first] = process.argv.slice(2);
const names = programs[kind] ?? [];
// Without a name, `npm run bench` compares quolite with rqlite.
const isComparison = kind === "bench" && (first === undefined || first.startsWith("-"));
if (!isComparison && !names.includes(first ?? "")) {
  console.error(`npm run ${kind} -- NAME: expected one of ${names.join(", ")}, found ${first ?? "none"}`);
  process.exit(2);
}
// The programs parse `process.argv` themselves.
process.argv.splice(2, isComparison ? 1 : 2);
await import(`./${kind}/${isComparison ? "bench" : first}.ts`);
