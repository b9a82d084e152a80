import type { Permission } from "../../auth/mod.ts";
import type { EventsCall, EventsReply } from "../../service/mod.ts";
import { type ApiContext, authorize, contentTypes, refuse } from "../http/mod.ts";

export const asksForEvents = (c: ApiContext): boolean =>
  /text\/event-stream|application\/x-ndjson/.test(c.req.header("Accept") ?? "");

/** Returns the terms that all requests for events have in common. */
export function eventTermsOf(c: ApiContext, permission: Permission = "query"): EventsCall {
  const { caller, config, parameters } = c.var;
  return {
    format: c.req.header("Accept")?.includes("application/x-ndjson") === true ? "ndjson" : "sse",
    lastEventId: c.req.header("Last-Event-ID") || null,
    async isAllowed() {
      const decision = await authorize(caller, [permission], config, parameters);
      if (typeof decision === "string") return decision === "allow";
      return permission === "query" && decision.database === parameters.database;
    },
  };
}

/**
 * Answers with events that no proxy may hold back. Browsers never come back after an error status, so they get a temporary
 * refusal as a stream that ends at once.
 */
export function sendEvents(c: ApiContext, reply: EventsReply, { format }: EventsCall): Response {
  const isFinal = reply.type === "text" && reply.status < 500;
  if (reply.type !== "stream" && (isFinal || format === "ndjson"))
    return refuse(c, reply, { status: 503, message: notOpen });
  return c.body(reply.type === "stream" ? reply.body : endOf(reply.type === "text" ? reply.message : notOpen), 200, {
    "Content-Type": contentTypes[format],
    // Compressing proxies hold events back, unless `no-transform` forbids compression.
    "Cache-Control": "no-store, no-transform",
    "X-Accel-Buffering": "no",
  });
}

const notOpen = "store not open";
const endOf = (message: string): string =>
  `retry: 1000\n\nevent: end\ndata: ${JSON.stringify({ reason: "unavailable", message })}\n\n`;
