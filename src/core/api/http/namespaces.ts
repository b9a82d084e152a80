import type { HttpRequest } from "../../ports/mod.ts";
import type { Service } from "../../service/mod.ts";
import type { HttpConfig } from "./config.ts";
import type { Target, Targets } from "./target.ts";

type Headers = HttpRequest["headers"];
type Config = Pick<HttpConfig, "databaseDomain" | "notice">;

/** What libSQL's server calls the default database. */
const defaultName = "default";
/** The routes for which a request can name a database. */
export const routesInDatabase = /^\/(?:(?:db|v\d[^/]*)\/|dump$|$)/;
const subdomain = /^[\w-]+\.(?:localhost|[\w.-]+\.[a-z]+)(?::\d+)?$/i;

/** libSQL's ways to name a database: the header `x-namespace`, or else the host name. Both mean `db=NAME`, unless the URL names one. */
export class Namespaces {
  readonly #targets: Targets;
  readonly #service: Pick<Service, "usesDatabases">;
  readonly #config: Config;
  /** The last `Host` that can't be meant as a name. */
  #plainHost = "";
  #hasWarned = false;

  constructor(targets: Targets, service: Pick<Service, "usesDatabases">, config: Config) {
    this.#targets = targets;
    this.#service = service;
    this.#config = config;
  }

  /** `target` is that of the request's own URL. The name goes into the query, so that a redirect to the leader keeps it. */
  targetOf({ url, headers }: Pick<HttpRequest, "url" | "headers">, target: Target): Target {
    const named = this.urlOf(url, headers, target);
    return named === url ? target : this.#targets.read(named);
  }

  urlOf(url: string, headers: Headers, { parameters, route, rawQuery }: Target): string {
    if (!parameters.ok || parameters.value.database !== null || !routesInDatabase.test(route)) return url;
    const header = headers.get("x-namespace");
    // Earlier releases ignore the header as long as the cluster has no named databases, and clients may rely on that.
    const hasName = header !== null && (header === defaultName || this.#service.usesDatabases(true));
    const name = hasName ? header : this.#nameInHost(headers.get("host"), route);
    if (name === null || name === defaultName) return url;
    return `${url.split("#", 1)[0]}${rawQuery === null ? "?" : "&"}db=${encodeURIComponent(name)}`;
  }

  #nameInHost(host: string | null, route: string): string | null {
    if (host === null || host === this.#plainHost) return null;
    const { databaseDomain = null, notice } = this.#config;
    if (databaseDomain !== null) {
      const name = host.toLowerCase().replace(/\.?(?::\d*)?$/, "");
      if (name.endsWith(`.${databaseDomain}`)) return name.slice(0, -databaseDomain.length - 1);
    } else if (!this.#hasWarned && host.length < 256 && subdomain.test(host)) {
      // Such a host is usually just the node's DNS name, unless the client is one of libSQL's.
      if (!host.includes(".localhost") && !/^\/v\d/.test(route)) return null;
      this.#hasWarned = true;
      notice(
        `requests for the host ${host} use the default database: if its first part names a database, set -http-db-domain`,
      );
    }
    this.#plainHost = host;
    return null;
  }
}
