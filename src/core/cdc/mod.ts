/** cdc: change data capture: change streams, live queries and the webhook. */
export { ChangeStreams } from "./change-streams.ts";
export { ClusterStreams } from "./cluster-streams.ts";
export { EventStreams } from "./event-streams.ts";
export { LiveQueries } from "./live-queries.ts";
export { Webhook } from "./webhook.ts";
export type { WebhookPlan } from "./webhook-plan.ts";

/** Loads the parser of `-cdc-config` separately, so that change streams and live queries don't load zod. */
export const loadWebhookPlan = (): Promise<typeof import("./webhook-plan.ts")> => import("./webhook-plan.ts");
