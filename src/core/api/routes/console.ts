/** The web console's files, and its logins. */
import { basePath } from "hono/route";
import {
  type Authorizer,
  type Binding,
  basicHeader,
  clientPermissions,
  type Decision,
  type FindUser,
  isAboutData,
  mayBeRevoked,
  webTokenOf,
} from "../../auth/mod.ts";
import { isUnchecked } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import { acceptsGzip, consoleFiles, contentOf, policyOf } from "../console/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  contentTypes,
  deniedResponse,
  deniedTokenText,
  type HttpConfig,
  hasLoginCookie,
  type Logins,
  parseJson,
  readBody,
  send,
  type Target,
  textError,
} from "../http/mod.ts";

/** `/` and `/console`: redirect to the console of the same database. The body is for clients that don't follow redirects. */
export const consoleRedirect =
  (status: 301 | 302, phrase: string): ApiHandler =>
  (c) => {
    const { method } = c.req;
    const database = new URLSearchParams(c.var.target.rawQuery ?? "").get("db");
    const location = consolePath(c) + (database === null ? "" : `?db=${encodeURIComponent(database)}`);
    if (method === "GET" || method === "HEAD") c.header("Content-Type", contentTypes.html);
    const body = method === "GET" ? `<a href="${location}">${phrase}</a>.\n\n` : null;
    return c.newResponse(body, status, { Location: location });
  };

/** Returns a relative path if another app may have mounted this one by `mount`, which hides the path before it. */
function consolePath(c: ApiContext): string {
  const base = basePath(c);
  if (base !== "/") return `${base}/console/`;
  return c.env?.isClosed === undefined ? "console/" : "/console/";
}

const prefix = "/console/";

/** Returns whether a browser needs the file for the login page. Such files hold no data. */
export function isLoginFile({ headers }: HttpRequest, { path }: Target): boolean {
  return path === prefix ? headers.get("accept")?.includes("text/html") === true : path.startsWith(`${prefix}static/`);
}

/** `/console/…`: the console's page and its files. */
export const consoleFile: ApiHandler = async (c) => {
  const { target, service, config } = c.var;
  const { path, rawQuery } = target;
  if (path === `${prefix}index.html`) return c.newResponse(null, 301, { Location: rawQuery ? `./?${rawQuery}` : "./" });
  const files = await consoleFiles();
  if (files === null)
    return send(c, textError(500, "the console is not built: run npm run build, and start the node again"));
  const file = path.startsWith(prefix) ? files.get(path.slice(prefix.length)) : undefined;
  if (file === undefined) return send(c, textError(404, "404 page not found"));
  const isGzip = file.isGzip && acceptsGzip(c.req.header("Accept-Encoding"));
  c.header("ETag", `W/"${file.hash}"`);
  c.header("Cache-Control", "no-cache");
  c.header("Vary", "Accept-Encoding", { append: true });
  c.header("X-Content-Type-Options", "nosniff");
  if (path === prefix) c.header("Content-Security-Policy", policyOf(service.memberUrls(), config.listener.isLoopback));
  if (c.req.header("If-None-Match")?.includes(`"${file.hash}"`)) return c.body(null, 304);
  c.header("Content-Type", file.type);
  if (isGzip) c.header("Content-Encoding", "gzip");
  return c.body(await contentOf(file, isGzip));
};

const bodyBytesMax = 8_192;
const notStored = { "Cache-Control": "no-store" };

/** `GET /console/session`: the caller's user and permissions. The status is 200 without a login, too. */
export const session: ApiHandler = async (c) => describe(c, c.var.caller.authorization, await endingOf(c));

type Ending = "forgotten" | "expired" | "token" | "password" | "permission";

/** Returns why the login in the request's cookie no longer works, or undefined if it works or there is none. */
async function endingOf(c: ApiContext): Promise<Ending | undefined> {
  const { config, caller } = c.var;
  if (config.authorizer === null || !hasLoginCookie(c.req.raw.headers)) return undefined;
  if (caller.authorization === null) return "forgotten";
  const origin = { authorization: caller.authorization, remoteAddress: caller.remoteAddress };
  const { isKnown, decision } = await judge(config.authorizer, config.userOf, origin);
  if (isUnchecked(decision)) return undefined;
  if (isKnown) return decision === "allow" ? undefined : "permission";
  if (decision === "expired") return "expired";
  return mayBeRevoked(origin.authorization) ? "token" : "password";
}

/** `POST /console/session`: checks a password or a token, and sets a login cookie. */
export const logIn =
  (logins: Logins): ApiHandler =>
  async (c) => {
    const body = await readBody(c.req.raw, bodyBytesMax, c.var.bodyMemory);
    const parsed = body.ok ? parseJson(body.value) : body;
    const authorization = parsed.ok ? authorizationIn(parsed.value) : null;
    if (authorization === null)
      return send(c, textError(400, 'the body must be {"user":"…","password":"…"} or {"token":"…"}'));
    const { config, caller } = c.var;
    if (config.authorizer === null) return describe(c, null);
    const origin = { authorization, remoteAddress: caller.remoteAddress };
    const { isKnown, decision } = await judge(config.authorizer, config.userOf, origin);
    if (isKnown && decision === "allow") {
      config.metrics.http.auth_ok++;
      c.header("Set-Cookie", logins.begin(c.req.raw.headers, authorization));
      return describe(c, authorization);
    }
    config.metrics.http.auth_fail++;
    if (decision !== "allow" && decision !== "deny") return send(c, deniedResponse(decision, []));
    const ofToken = webTokenOf(authorization) === null ? null : deniedTokenText(origin, "ui or query");
    if (ofToken !== null) return send(c, textError(401, ofToken));
    const reason = isKnown ? "this user lacks the permission ui" : "the name, the password or the token is wrong";
    return send(c, textError(401, `unauthorized: ${reason}`));
  };

/** `DELETE /console/session`: ends the login. */
export const logOut =
  (logins: Logins): ApiHandler =>
  (c) => {
    c.header("Set-Cookie", logins.end(c.req.raw.headers));
    return describe(c, null);
  };

function authorizationIn(body: unknown): string | null {
  const { user, password, token }: Record<string, unknown> = { ...(typeof body === "object" ? body : null) };
  if (typeof user === "string" && typeof password === "string") return basicHeader(user, password);
  return typeof token === "string" && /^[ -~]+$/.test(token.trim()) ? `Bearer ${token.trim()}` : null;
}

/** Decides whether a caller may use the console. Most tokens can't have the permission `ui`, so `query` is enough for them. */
async function admit(authorizer: Authorizer, origin: Parameters<Authorizer>[0]): Promise<Decision> {
  let decision = await authorizer(origin, ["ui"]);
  if (decision === "deny" && webTokenOf(origin.authorization) !== null) decision = await authorizer(origin, ["query"]);
  return typeof decision === "object" ? "allow" : decision;
}

/** Checks the credentials of a login. */
async function judge(
  authorizer: Authorizer,
  userOf: FindUser,
  origin: Parameters<Authorizer>[0],
): Promise<{ readonly isKnown: boolean; readonly decision: Decision }> {
  const isKnown = (await userOf(origin)) !== null;
  // For unknown credentials, the check of a permission returns the reason, such as an expired token.
  return { isKnown, decision: await (isKnown ? admit(authorizer, origin) : authorizer(origin, ["all"])) };
}

/** Returns the ways to log in, the likeliest first. Without a file of users, a password can only be a token's secret. */
function methodsOf({ authorizer, takesTokens, takesPasswords }: HttpConfig): readonly string[] {
  if (authorizer === null) return [];
  if (!takesTokens) return ["password"];
  return takesPasswords ? ["password", "token"] : ["token", "password"];
}

async function describe(c: ApiContext, authorization: string | null, ended?: Ending): Promise<Response> {
  const { config, service, caller } = c.var;
  const { authorizer } = config;
  const origin = { authorization, remoteAddress: caller.remoteAddress };
  const methods = methodsOf(config);
  const decision = authorizer === null ? "allow" : await admit(authorizer, origin);
  if (isUnchecked(decision)) return send(c, deniedResponse(decision, []));
  if (decision !== "allow") return c.json({ login: "needed", methods, ended }, 200, notStored);
  const user = await config.userOf(origin);
  const permissions: string[] = [];
  let binding: Binding | null = null;
  for (const permission of clientPermissions) {
    const own = (await authorizer?.(origin, [permission])) ?? "allow";
    if (typeof own === "object") binding = own;
    if (own === "allow" || (typeof own === "object" && isAboutData(permission))) permissions.push(permission);
  }
  const about = {
    login: user === null ? "none" : "done",
    methods,
    ended,
    user: user || null,
    permissions,
    database: binding?.database,
    tables: binding?.tableRules && JSON.parse(binding.tableRules),
    version: config.versionHeader,
  };
  const node = {
    node: config.nodeId,
    loopback: config.listener.isLoopback,
    recording_changes: service.isRecordingChanges(),
  };
  return c.json({ ...about, ...node }, 200, notStored);
}
