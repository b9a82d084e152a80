/** server/serving: threads that serve the client port. They run short reads, and pass everything else to the main thread. */
import type { WorkerMain } from "../../ports/mod.ts";
import type { ServingPorts } from "./serving-worker.ts";

export { BusyPoll } from "./busy-poll.ts";
export type { ApiSettings, ListenSettings } from "./messages.ts";
export type { ServingThreads } from "./serving-threads.ts";

// Each thread loads only its own side.
export const importServingThreads = (): Promise<typeof import("./serving-threads.ts")> =>
  import("./serving-threads.ts");
export const servingWorker = (ports: ServingPorts): WorkerMain => ({
  prepare: () => undefined,
  run: (scope) => void import("./serving-worker.ts").then(({ runServing }) => runServing(scope, ports)),
});
