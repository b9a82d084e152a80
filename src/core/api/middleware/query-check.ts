import { type ApiMiddleware, send, textError } from "../http/mod.ts";

/** Answers 400 to requests with a bad query string, whatever their path. Sets `c.var.parameters`. */
export const checkQuery: ApiMiddleware = async (c, next) => {
  const { parameters, path } = c.get("target");
  // With a charset behind the type, libSQL's clients would not show the text.
  if (!parameters.ok)
    return send(c, textError(400, parameters.error, path.includes("/dev/") ? { "Content-Type": "text/plain" } : {}));
  c.set("parameters", parameters.value);
  return next();
};
