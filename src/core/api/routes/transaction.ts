import { tokenOf } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { StatementEndpoint } from "../../sql/results/mod.ts";
import { type Answer, admit, deniedAnswer, type RouteContext, runVerb, textError } from "../http/mod.ts";
import type { ShortcutRoute } from "./route.ts";

const modes: ReadonlySet<string> = new Set(["deferred", "immediate", "concurrent", "readonly"]);
const noHeaders = {};

const ownRoute = (answer: (request: HttpRequest, context: RouteContext) => Promise<Answer>): ShortcutRoute => ({
  counter: "requests",
  permissions: null,
  answer,
});

/** `/db/transaction`: begins a transaction that stays open between requests. */
export const begin = ownRoute(async (_request, context) => {
  const mode = context.parameters.mode.toLowerCase();
  if (!modes.has(mode)) return textError(400, "mode must be deferred, immediate, concurrent or readonly");
  const endpoint = mode === "readonly" ? "query" : "execute";
  const entry = await admit(context, [endpoint]);
  if (!entry.ok) return deniedAnswer(entry.error, [endpoint]);
  const begun = await runVerb(`BEGIN ${mode.toUpperCase()}`, null, endpoint, { ...context, parameters: entry.value });
  if (!begun.ok) return begun.error;
  return { status: 200, headers: noHeaders, body: JSON.stringify({ tx: tokenOf(begun.value ?? "") }) };
});

const endRoute = (sql: "COMMIT" | "ROLLBACK"): ShortcutRoute =>
  ownRoute(async (_request, context) => {
    const { baton } = context.parameters;
    if (baton === null) return textError(400, "the parameter tx is missing");
    let endpoint: StatementEndpoint & ("execute" | "query") = "execute";
    let entry = await admit(context, [endpoint]);
    if (!entry.ok && entry.error === "deny") {
      endpoint = "query";
      entry = await admit(context, [endpoint]);
    }
    if (!entry.ok) return deniedAnswer(entry.error, [endpoint]);
    const ended = await runVerb(sql, baton, endpoint, { ...context, parameters: entry.value });
    return ended.ok ? { status: 200, headers: noHeaders, body: "{}" } : ended.error;
  });

/** `/db/transaction/commit` */
export const commit = endRoute("COMMIT");

/** `/db/transaction/rollback` */
export const rollback = endRoute("ROLLBACK");
