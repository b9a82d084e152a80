/** Parts of the package that the slow tests have built. Its threads start with a fraction of the processor time of the source's. */
import { pathToFileURL } from "node:url";
import type { RuntimePorts } from "../../src/core/ports/mod.ts";
import { createWorkers } from "../../src/runtime/shared/mod.ts";

/** Returns the URL of a runtime's file in the package. */
export const packaged = (runtime: string, name: string): URL =>
  new URL(`${runtime === "node" ? "." : runtime}/${name}.js`, pathToFileURL(process.env.QUOLITE_NODE_PROGRAM ?? ""));

/** Returns a runtime's ports from the source, whose threads run the package's programs. */
export async function portsOf(runtime: string): Promise<RuntimePorts> {
  const load = (name: string) => import(`../../src/runtime/${runtime}/${name}.ts`);
  const [{ ports }, { threadsOf }] = await Promise.all([load("ports"), load("workers")]);
  const workers = createWorkers(threadsOf(packaged(runtime, "worker")), threadsOf(packaged(runtime, "serving")));
  return { ...ports, workers };
}
