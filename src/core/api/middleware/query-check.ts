import { type ApiMiddleware, send, strayDatabaseWord, textError } from "../http/mod.ts";

/** Answers 400 to requests with a bad query string, whatever their path. Sets `c.var.parameters`. */
export const checkQuery: ApiMiddleware = async (c, next) => {
  const { parameters, path, route } = c.get("target");
  // With a charset behind the type, libSQL's clients would not show the text.
  if (!parameters.ok)
    return send(c, textError(400, parameters.error, path.includes("/dev/") ? { "Content-Type": "text/plain" } : {}));
  // It would run in the first database. Clients of a cluster without others may rely on that.
  const stray = strayDatabaseWord(parameters.value, c.req.raw.headers);
  if (stray !== null && /^\/(?:db|v\d[^/]*)\//.test(route) && c.var.service.usesDatabases())
    return send(c, textError(400, `"${stray}" names no database: use db=NAME, or the path /dev/NAME/ for libSQL`));
  c.set("parameters", parameters.value);
  return next();
};
