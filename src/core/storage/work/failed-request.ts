import { errorBody, failedReply, isHrana, type JsonReply, type TextReply } from "../../sql/results/mod.ts";
import type { StatementRequest } from "./statement-messages.ts";

/** Returns the answer to a request that has failed as a whole. `elapsedMs` is shown if it is not null. */
export function failedRequest(
  { endpoint, format, options }: StatementRequest,
  code: string,
  message: string,
  elapsedMs: number | null,
): JsonReply | TextReply {
  if (endpoint === "watch") return { type: "text", status: 500, message };
  if (isHrana(format) || format === "commit") return failedReply({ code, message });
  return { type: "json", body: errorBody(message, options, elapsedMs), failed: true };
}
