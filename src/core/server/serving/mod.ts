/** server/serving: threads that serve the port for clients. They answer short reads, and pass all else to the main thread. */
export { BusyPoll } from "./busy-poll.ts";
export type { ApiSettings, ListenSettings } from "./messages.ts";

// Each thread loads only its own side.
export const importServingThreads = (): Promise<typeof import("./serving-threads.ts")> =>
  import("./serving-threads.ts");
export const importServingProgram = (): Promise<typeof import("./serving-program.ts")> =>
  import("./serving-program.ts");
