import {
  type Api,
  type ApiMiddleware,
  headersFor,
  isAtOwnPort,
  send,
  standardHeadersOf,
  textError,
} from "../http/mod.ts";

/** Routes that hold no data. A link on any page may lead there. */
const consolePage = /^\/(?:console\/?)?$/;

/** Sets the headers that every answer has, and answers 403 to foreign web pages. */
export function browserRules({ config, guard, targets }: Api): ApiMiddleware {
  const standard = standardHeadersOf(config);
  return async (c, next) => {
    const { headers, method, url } = c.req.raw;
    const page = isAtOwnPort(c) ? guard.pageAtPort(headers, targets.read(url).route) : guard.pageOf(headers, url);
    for (const [name, value] of Object.entries(headersFor(page, headers, standard))) c.header(name, value);
    const isLink = method === "GET" && headers.get("sec-fetch-dest") === "document";
    if (page.type === "foreign" && !(isLink && consolePage.test(c.var.target.path)))
      return send(c, textError(403, page.message));
    return next();
  };
}
