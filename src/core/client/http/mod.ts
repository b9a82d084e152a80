/** client/http: the transport to remote nodes, with failover and retries. */
export { connect } from "./connect.ts";
export type { Fetch, WebPorts } from "./remote-node.ts";
