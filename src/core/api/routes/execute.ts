import { bodyFormat, enqueueBody, submitBody } from "../http/mod.ts";
import type { ShortcutRoute } from "./route.ts";

/** `/db/execute`: statements that write. */
export const execute: ShortcutRoute = {
  counter: "executions",
  permissions: ["execute"],
  isInDatabase: true,
  answer(request, context) {
    if (context.parameters.queue) return enqueueBody(request, context);
    return submitBody("execute", bodyFormat(request), request, context);
  },
};
