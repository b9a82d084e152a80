/** cluster/copy: owns this node's copy of the database, and the copies that the node saves before it gives one up. */
export { saveDatabase } from "./saved-copies.ts";
