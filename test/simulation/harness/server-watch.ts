import { NodeServer } from "../../../src/core/server/mod.ts";

let listener: ((server: NodeServer) => void) | null = null;
const start = NodeServer.prototype.start;

NodeServer.prototype.start = async function () {
  const outcome = await start.call(this);
  if (outcome.ok) listener?.(this);
  return outcome;
};

/** From now on `started` is called with every node that has started, in its main thread. */
export function watchServers(started: ((server: NodeServer) => void) | null): void {
  listener = started;
}
