/** The rules that apply to every HTTP request, whether Hono or the fast path serves it. A new rule belongs here. */

import { type Decision, isAboutData } from "../../auth/mod.ts";
import { done, failed, isPromise, type LogFields, type Outcome } from "../../base/mod.ts";
import type { ConnectionInfo, HttpRequest, HttpResponse } from "../../ports/mod.ts";
import { refusal } from "../../sql/results/mod.ts";
import {
  type Api,
  type ApiResponse,
  admitted,
  authorize,
  deniedResponse,
  failureResponse,
  headersFor,
  isForOneDatabase,
  misdirection,
  type Page,
  type Parameters,
  RequestCaller,
  type RouteContext,
  revocableRequest,
  standardHeadersOf,
  strayDatabaseWord,
  type Target,
  textError,
} from "../http/mod.ts";
import type { RouteRules } from "./route.ts";

/** A route, with the values that all of its requests share. */
export interface Endpoint<Rules extends RouteRules = RouteRules> {
  /** The value of the `route` label in metrics. */
  readonly label: string;
  readonly rules: Rules;
  /** The standard headers and the route's content type. */
  readonly headers: HttpResponse["headers"];
}

/** `path` is the route's key in the route table. */
export function endpointOf<Rules extends RouteRules>({ config }: Api, path: string, rules: Rules): Endpoint<Rules> {
  const type = rules.type === undefined ? null : { "Content-Type": rules.type };
  return { label: path.replace(/\/\*$/, ""), rules, headers: { ...standardHeadersOf(config), ...type } };
}

/** The context in which the route runs, or the response that refuses the request. */
export type Admission = Outcome<RouteContext, ApiResponse>;

/** These paths hold no data, so a link on any page may lead there. */
const consolePage = /^\/(?:console\/?)?$/;

const leastPermissions = ["query"] as const;
const revokedMeanwhile = textError(
  401,
  "unauthorized: the token was withdrawn, changed or expired, or its database was renamed, while the request was being sent",
);

/** One request, from its arrival until its response begins. Call `admit` before the route runs, and `finish` afterwards. */
export class Exchange {
  /** The headers that every response to this request gets. Usually the endpoint's own object, so that callers can cache by it. */
  readonly headers: HttpResponse["headers"];
  /** Replaces the route's response if the caller lost access while the body was arriving. The route sees only an incomplete body. */
  lateRefusal: ApiResponse | null = null;
  readonly #api: Api;
  readonly #endpoint: Endpoint;
  readonly #request: HttpRequest;
  readonly #target: Target;
  readonly #page: Page;
  readonly #caller: RequestCaller;
  readonly #startedMs: number;
  /** The caller's name and database for the logs, once the request is admitted. */
  #user: string | null | Promise<string | null> | undefined;
  #database: string | null = null;

  /** `isAtOwnPort` is false if another server has received the request, in which case that server must check the host name. */
  constructor(
    api: Api,
    endpoint: Endpoint,
    request: HttpRequest,
    target: Target,
    connection: ConnectionInfo,
    isAtOwnPort: boolean,
  ) {
    const { headers, url } = request;
    this.#api = api;
    this.#endpoint = endpoint;
    this.#request = request;
    this.#target = target;
    this.#startedMs = api.config.clock.monotonicMs();
    this.#caller = new RequestCaller(request, connection, api.logins);
    this.#page = isAtOwnPort ? api.guard.pageAtPort(headers, target.route) : api.guard.pageOf(headers, url);
    this.headers = headersFor(this.#page, headers, endpoint.headers);
  }

  /** Returns the refusal for a request from a foreign web page, or null. This is the only check for a CORS preflight. */
  checkPage(): ApiResponse | null {
    if (this.#page.type !== "foreign" && this.#page.type !== "reader") return null;
    const isRead = /^(?:GET|HEAD|OPTIONS)$/.test(this.#request.method) || this.#target.route === "/db/query";
    if (this.#page.type === "reader" && isRead) return null;
    const isLink = this.#request.method === "GET" && this.#request.headers.get("sec-fetch-dest") === "document";
    return isLink && consolePage.test(this.#target.path)
      ? null
      : failureResponse(refusal("UNAUTHORIZED", this.#page.message), 403);
  }

  /** Checks the page and the query, counts the request, and authorizes it. Synchronous unless the authorizer has to wait. */
  admit(): Admission | Promise<Admission> {
    const refusal = this.checkPage();
    if (refusal !== null) return failed(refusal);
    const query = this.#checkQuery();
    if (!query.ok) return query;
    const { config } = this.#api;
    const { counter, permissions, isOpen } = this.#endpoint.rules;
    if (counter !== undefined) config.metrics.http[counter]++;
    if (permissions === null || isOpen?.(this.#request, this.#target)) return this.#accept(query.value);
    const decision = authorize(this.#caller, permissions, config, query.value);
    return isPromise(decision)
      ? decision.then((given) => this.#apply(given, query.value))
      : this.#apply(decision, query.value);
  }

  /** Returns the request from which an admitted route must read the body. */
  guard<Request extends HttpRequest>(request: Request, context: RouteContext): Request {
    if (this.#endpoint.rules.isLogin) return request;
    // A route that authorizes its requests itself needs at least `query`.
    return revocableRequest(request, context, this.#endpoint.rules.permissions ?? leastPermissions, () => {
      this.lateRefusal = revokedMeanwhile;
    });
  }

  /** Records the request in the metrics and the logs. */
  finish(status: number, hasFailed: boolean, details?: LogFields, ended?: Promise<string>): void {
    if (status < 400) this.#api.logIgnoredParameters(this.#target);
    this.#api.recorder.record({
      method: this.#request.method,
      path: this.#target.path,
      route: this.#endpoint.label,
      caller: this.#caller,
      status,
      hasFailed,
      startedMs: this.#startedMs,
      user: this.#user,
      database: this.#database,
      details: this.#endpoint.rules.isAudited ? { db: this.#database, ...details } : null,
      ended,
    });
  }

  #checkQuery(): Outcome<Parameters, ApiResponse> {
    const { parameters, path, route } = this.#target;
    // libSQL clients show the message only if the content type has no charset.
    if (!parameters.ok)
      return failed(textError(400, parameters.error, path.includes("/dev/") ? { "Content-Type": "text/plain" } : {}));
    // The request would run in the default database. Clients may rely on that as long as the cluster has no named databases.
    const stray = strayDatabaseWord(parameters.value);
    if (stray !== null && isForOneDatabase(this.#request.method, route) && this.#api.service.usesDatabases())
      return failed(textError(400, `"${stray}" names no database: use db=NAME, or the path /dev/NAME/ for libSQL`));
    return parameters;
  }

  #apply(decision: Decision, parameters: Parameters): Admission | Promise<Admission> {
    const { permissions, isInDatabase, keepsTableRules } = this.#endpoint.rules;
    const hasTableRules = typeof decision === "object" && decision.tableRules !== undefined;
    if (hasTableRules && !keepsTableRules) return failed(deniedResponse(decision, permissions ?? []));
    if (isInDatabase || hasTableRules) {
      const scoped = admitted(decision, parameters);
      if (!scoped.ok) return failed(deniedResponse(scoped.error, permissions ?? [], this.#caller));
      const checked = isInDatabase ? misdirection(this.#api.service, this.#target, scoped.value) : null;
      if (checked === null) return this.#accept(scoped.value);
      return checked.then((refusal) =>
        refusal === null ? this.#accept(scoped.value) : failed(textError(refusal.status, refusal.message)),
      );
    }
    if (decision !== "allow") return failed(deniedResponse(decision, permissions ?? [], this.#caller));
    if (parameters.database === null || !permissions?.some(isAboutData)) return this.#accept(parameters);
    return failed(textError(400, "db can't be used with this route"));
  }

  #accept(parameters: Parameters): Admission {
    const { service, config, bodyMemory } = this.#api;
    // The name is looked up before the route runs, because a request may withdraw its own token.
    this.#user = this.#api.recorder.userOf(this.#caller, this.#endpoint.rules.isAudited === true);
    this.#database = parameters.database;
    return done({ service, config, bodyMemory, caller: this.#caller, target: this.#target, parameters });
  }
}
