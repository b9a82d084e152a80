/** server: assembles one node from the other modules, and starts and stops it. */
export type { NodeSizes } from "../cluster/host/mod.ts";
export type { NodeExit } from "./node-life.ts";
export { NodeServer } from "./node-server.ts";
export { repairNode } from "./repair.ts";
export { RestartingNode } from "./restarting-node.ts";
export { storeSources } from "./store-sources.ts";
