/** storage/salvage: saves what can be read of a damaged data directory. */
export { rebuildAll } from "./named-databases.ts";
export { findState, type SalvagedState } from "./salvaged-state.ts";
