import type { HttpRequest } from "../../ports/mod.ts";
import { internalOptions, OwnSql, type Service } from "../../service/mod.ts";
import type { HttpConfig } from "./config.ts";
import type { Parameters } from "./parameters.ts";
import { hostIn, type Target, type Targets, underLocalhost } from "./target.ts";

type Headers = HttpRequest["headers"];
type Config = Pick<HttpConfig, "databaseDomain" | "notice">;

/** What libSQL's server calls the default database. */
const defaultName = "default";
const routesInDatabase = /^\/(?:(?:db|v\d[^/]*)\/|dump$)/;
const postedToDatabase = /^\/(?:outbox|boot)?$/;
const subdomain = /^[\w-]+\.[\w.-]+\.[a-z]+(?::\d+)?$/i;
const lookUpMsMax = 5_000;

/** Returns whether a request reads or changes a database that it can name. */
export const isForOneDatabase = (method: string, route: string): boolean =>
  routesInDatabase.test(route) || (method === "POST" && postedToDatabase.test(route));

/** libSQL's ways to name a database: the header `x-namespace`, or else the host name. Both mean `db=NAME`, unless the URL names one. */
export class Namespaces {
  readonly #targets: Targets;
  readonly #config: Config;
  /** The last `Host` that can't be meant as a name. */
  #plainHost = "";
  #hasWarned = false;

  constructor(targets: Targets, config: Config) {
    this.#targets = targets;
    this.#config = config;
  }

  /** `target` is that of the request's own URL. The name goes into the query, so that a redirect to the leader keeps it. */
  targetOf({ method, url, headers }: Pick<HttpRequest, "method" | "url" | "headers">, target: Target): Target {
    const named = isForOneDatabase(method, target.route) ? this.urlOf(url, headers, target) : url;
    return named === url ? target : this.#targets.read(named);
  }

  /** Returns a URL that says everything about the database that the headers say. */
  urlOf(url: string, headers: Headers, { parameters, route, rawQuery }: Target): string {
    if (!parameters.ok || parameters.value.database !== null) return url;
    const host = headers.get("host") ?? hostIn(url);
    const name = headers.get("x-namespace") ?? this.#nameInHost(host, route);
    if (name === null)
      return host !== this.#plainHost && underLocalhost.test(host) ? url.replace(/\/\/[^/]*/, `//${host}`) : url;
    if (name === defaultName) return url;
    return `${url.split("#", 1)[0]}${rawQuery === null ? "?" : "&"}db=${encodeURIComponent(name)}`;
  }

  #nameInHost(host: string, route: string): string | null {
    if (host === this.#plainHost) return null;
    const { databaseDomain = null, notice } = this.#config;
    const name = host.toLowerCase().replace(/\.?(?::\d*)?$/, "");
    if (databaseDomain !== null && name.endsWith(`.${databaseDomain}`))
      return name.slice(0, -databaseDomain.length - 1);
    const isLocal = underLocalhost.test(host);
    if (databaseDomain === null && !this.#hasWarned && (isLocal || (host.length < 256 && subdomain.test(host)))) {
      // Such a host is usually just the node's DNS name, unless the client is one of libSQL's.
      if (!isLocal && !/^\/v\d/.test(route)) return null;
      this.#hasWarned = true;
      notice(
        `requests for the host ${host} use the default database: if its first part names a database, set -http-db-domain`,
      );
    }
    if (!isLocal) this.#plainHost = host;
    return null;
  }
}

interface Misdirection {
  readonly status: 400 | 503;
  readonly message: string;
}

/**
 * Refuses a request that would run in the default database although its URL has the name of another one, because tenants would
 * otherwise share the default database without noticing. `parameters` are those after authorization, so a bound user passes.
 */
export function misdirection(
  service: Service,
  { impliedNames }: Pick<Target, "impliedNames">,
  { database }: Parameters,
): Promise<Misdirection | null> | null {
  if (impliedNames.length === 0 || database !== null || !service.usesDatabases()) return null;
  const sql = `SELECT name FROM sqlite_databases WHERE name IN (${impliedNames.map(() => "?").join()})`;
  const options = internalOptions("none", undefined, lookUpMsMax);
  return new OwnSql(service).query([sql, ...impliedNames], options).then((rows) => {
    if (!rows.ok)
      return { status: 503, message: "this node can't tell yet whether the URL names a database: try again" };
    const name = rows.value[0]?.[0];
    if (name === undefined) return null;
    const cure = `use db=${name}, the path /dev/${name}/ or -http-db-domain, or reach the default database by another URL`;
    return { status: 400, message: `${name} is a database, but the URL's host or path doesn't select it: ${cure}` };
  });
}
