import { submitBody } from "../http/mod.ts";
import type { ShortcutRoute } from "./route.ts";

/** `/db/request`: statements that read and write. Their body is always JSON. */
export const request: ShortcutRoute = {
  counter: "requests",
  permissions: ["query", "execute"],
  isInDatabase: true,
  answer: (request, context) => submitBody("request", "json", request, context),
};
