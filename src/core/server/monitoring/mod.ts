/** server/monitoring: gauges, metrics push, profiles. */

export { ClusterWatch } from "./cluster-watch.ts";
export { addGuestGauges } from "./guest-gauges.ts";
export { Monitoring } from "./monitoring.ts";
export { Profiles } from "./profiles.ts";
