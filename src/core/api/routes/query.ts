import type { HttpRequest } from "../../ports/mod.ts";
import { type Answer, bodyFormat, type RouteContext, submit, submitBody } from "../http/mod.ts";
import type { ShortcutRoute } from "./route.ts";

function answerAsJson(request: HttpRequest, context: RouteContext): Answer | Promise<Answer> {
  if (request.method === "POST") return submitBody("query", bodyFormat(request), request, context);
  // A copy, because the service may transfer the bytes to another thread. Without `q`, the statement is empty.
  return submit("query", "text", context.parameters.q?.slice() ?? new Uint8Array(0), context);
}

/** `/db/query`: statements that read. */
export const query: ShortcutRoute = {
  counter: "queries",
  permissions: ["query"],
  isInDatabase: true,
  answer(request, context) {
    if (context.parameters.rowFormat === null) return answerAsJson(request, context);
    return import("../files/mod.ts").then(({ exportRows }) =>
      exportRows(context, (exact) => answerAsJson(request, exact)),
    );
  },
};
