import type { TokenCall } from "../../service/mod.ts";
import { type ApiContext, type ApiHandler, parseJson, readBody, refuse, send, textError } from "../http/mod.ts";

const bodyBytesMax = 8_192;
/** Parameters of other routes that would read as restrictions here. */
const restrictingNames = ["db", "tables", "table", "ttl", "mode"];

const nameOf = (c: ApiContext): string => c.var.target.path.slice("/tokens/".length);

/** `GET /tokens`: a page of the tokens, in the order of their names. */
export const listTokens: ApiHandler = (c) => {
  const { database: db, timeoutMs } = c.var.parameters;
  const search = new URLSearchParams(c.var.target.rawQuery ?? "");
  const limit = search.has("limit") ? Number(search.get("limit")) : undefined;
  return serve(c, { type: "list", db: db ?? undefined, after: search.get("after") ?? "", limit, timeoutMs });
};

/** `POST /tokens/NAME` */
export const createToken: ApiHandler = async (c) => {
  const { unknownNames, timeoutMs } = c.var.parameters;
  const search = new URLSearchParams(c.var.target.rawQuery ?? "");
  // Ignoring a restriction would make a token with more rights than the client has asked for.
  if (unknownNames.length > 0 || restrictingNames.some((name) => search.has(name)))
    return send(c, textError(400, "perms, tables, db, expires and subject belong in the body, not in the URL"));
  return serve(c, { type: "create", name: nameOf(c), body: await bodyOf(c), timeoutMs });
};

/** `PATCH /tokens/NAME` */
export const changeToken: ApiHandler = async (c) => {
  const { database, timeoutMs } = c.var.parameters;
  const search = new URLSearchParams(c.var.target.rawQuery ?? "");
  const others = [...search.keys()].filter((name) => !["db", "timeout", "pretty"].includes(name));
  if (others.length > 0)
    return send(
      c,
      textError(
        400,
        `expected the changes in the body, and at most db, timeout and pretty in the URL, found ${others.join(", ")}`,
      ),
    );
  return serve(c, { type: "change", name: nameOf(c), db: database ?? undefined, body: await bodyOf(c), timeoutMs });
};

/** `DELETE /tokens/NAME` */
export const dropToken: ApiHandler = (c) => {
  const { database, unknownNames, timeoutMs } = c.var.parameters;
  // Ignoring a misspelled `db` could withdraw another tenant's token.
  if (unknownNames.length > 0)
    return send(c, textError(400, `expected the parameter db or timeout, found ${unknownNames.join(", ")}`));
  return serve(c, { type: "drop", name: nameOf(c), db: database ?? undefined, timeoutMs });
};

/** Returns null unless the body is JSON. */
async function bodyOf(c: ApiContext): Promise<unknown> {
  const body = await readBody(c.req.raw, bodyBytesMax, c.var.bodyMemory);
  const parsed = body.ok ? parseJson(body.value) : body;
  return parsed.ok ? parsed.value : null;
}

async function serve(c: ApiContext, call: TokenCall): Promise<Response> {
  const { service, parameters, caller } = c.var;
  const reply = await service.tokens(call, caller);
  if (reply.type !== "done") return refuse(c, reply);
  const text = JSON.stringify(reply.value, null, parameters.pretty ? 4 : 0);
  return c.body(text, call.type === "create" ? 201 : 200, { "Cache-Control": "no-store" });
}
