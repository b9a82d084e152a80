/** server/handlers: serves the requests of clients and the calls of peers, using the parts of a node. */
export { ClientService } from "./client-service.ts";
export { ClusterWorkload } from "./cluster-workload.ts";
export { DatabaseIdentities } from "./database-identities.ts";
export { DirectReads } from "./direct-reads.ts";
export { NamedDatabases } from "./named-databases.ts";
export { NodeErasure } from "./node-erasure.ts";
export { NodeProbes } from "./node-probes.ts";
export { PastDatabases } from "./past-databases.ts";
export { PeerService } from "./peer-service.ts";
export { RejectionOrders } from "./rejection-orders.ts";
export type { VacuumTimes } from "./status-report.ts";
export { stateNames } from "./store-report.ts";
export { Subscriptions } from "./subscriptions.ts";
