/** Runs a node that throws on its main thread at SIGUSR2: `CRASH=exception|rejection crashing-node.ts FLAGS DIR`. */
const runtime = ["bun", "deno"].find((name) => name in process.versions) ?? "node";
process.on("SIGUSR2", () => {
  const error = new Error("a bug");
  if (process.env.CRASH === "exception") throw error;
  void Promise.reject(error);
});
await import(`../../../src/runtime/${runtime}/main.ts`);
