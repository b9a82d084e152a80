import type { HttpRequest } from "../../ports/mod.ts";
import type { Service } from "../../service/mod.ts";
import type { HttpConfig } from "./config.ts";

type Headers = HttpRequest["headers"];

/** The web page that initiated a request. */
export type Page =
  /** A page served by this node, or a client that is not a browser. */
  | { readonly type: "own" }
  /** A page that `-http-allow-origin` names. */
  | { readonly type: "named" }
  /** Any page, if `-http-allow-origin` is `*` and the node has no users. `message` refuses everything but its reads. */
  | { readonly type: "reader"; readonly message: string }
  /** A page of another member of the cluster. */
  | { readonly type: "member"; readonly origin: string }
  | { readonly type: "foreign"; readonly message: string };

const own: Page = { type: "own" };
const named: Page = { type: "named" };
const reader: Page = {
  type: "reader",
  message:
    "forbidden: on a node without users, -http-allow-origin '*' lets web pages only read, with GET or /db/query: name the page's origin instead, or set -cluster-key or -auth",
};

/** Addresses, names without a dot, and domains that nobody on the internet can own. */
const localName = /^(?:[\d.]+|\[.*\]|[^.]*|(?:.*\.)?(?:localhost|localdomain|internal|lan|home\.arpa)\.?)$/;
const loopbackName = /\/\/(?:127\.0\.0\.1|\[::1\])(?=:|$)/;
const proxyHeaders = ["x-forwarded-for", "x-forwarded-host", "x-real-ip", "forwarded", "via"] as const;
const shownLengthMax = 200;

/** Detects cross-site requests. Any web page can make a browser send requests to any address, including localhost. */
export class PageGuard {
  readonly #service: Pick<Service, "memberUrls">;
  readonly #allowOrigin: string | null;
  readonly #listener: HttpConfig["listener"];
  readonly #hasUsers: boolean;
  /** The last `Host` that was found to be this node's. */
  #knownHost = "";

  constructor(service: Pick<Service, "memberUrls">, { allowOrigin, listener, authorizer }: HttpConfig) {
    this.#service = service;
    this.#allowOrigin = allowOrigin;
    this.#listener = listener;
    this.#hasUsers = authorizer !== null;
  }

  /** Classifies a request to the node's own port. Health checks may use any host name, because their response holds no data. */
  pageAtPort(headers: Headers, route = "/"): Page {
    const host = headers.get("host");
    if (host === null || host === this.#knownHost || route === "/readyz" || !this.#mayBeRebound(host, headers))
      return this.pageOf(headers);
    if (this.#allowOrigin === "*") return reader;
    const cure =
      "use localhost or an IP address, name it in -http-adv-addr or -http-allow-origin, or have your proxy send X-Forwarded-For";
    return foreign(`a browser sent the host name ${shown(host)}, which is not a local one: ${cure}`);
  }

  /** Classifies a request without checking its host name. `url` is the request's URL, because a `Request` may lack `Host`. */
  pageOf(headers: Headers, url = ""): Page {
    const origin = headers.get("origin");
    const site = headers.get("sec-fetch-site");
    if (site === "same-origin" || site === "none" || (site === null && origin === null)) return own;
    // Images, scripts and links have no `Origin`.
    const source = origin ?? originOf(headers.get("referer") ?? "") ?? "null";
    // Browsers send `Sec-Fetch-Site` to HTTPS and to localhost only.
    const isOwnHost = ["host", "x-forwarded-host"].some((name) => headers.get(name) === hostOf(source));
    if (site === null && (isOwnHost || source === originOf(url))) return own;
    if (this.#allowOrigin === source || (this.#allowOrigin === "*" && this.#hasUsers)) return named;
    if (this.#service.memberUrls().some((url) => canonical(url) === canonical(source)))
      return { type: "member", origin: source };
    if (this.#allowOrigin === "*") return reader;
    return foreign(`a web page of ${shown(source)} may not use this node: see -http-allow-origin`);
  }

  /** A page can point its own host name at a private address (DNS rebinding), and then only the `Host` header reveals it. */
  #mayBeRebound(host: string, headers: Headers): boolean {
    const { names, port, hasTls, isLoopback } = this.#listener;
    // Such a page has neither credentials nor a certificate for its name.
    if (this.#hasUsers || hasTls) return false;
    const name = nameOf(host);
    const isLocal =
      localName.test(name) ||
      // Anybody in the local network can claim such a name, but can reach a public port anyway.
      (!isLoopback && name.endsWith(".local")) ||
      [...names, hostOf(this.#allowOrigin ?? "")].some((known) => nameOf(known) === name);
    if (isLocal) this.#knownHost = host;
    // Such a page can send the headers of a proxy, but it has to name the node's port.
    return !isLocal && mayBeBrowser(headers) && (portOf(host) === port || !isProxied(headers));
  }
}

/**
 * A page can't remove any of these headers. In Firefox it can change the values of `User-Agent` and `Accept-Language`, even to empty
 * ones. Browsers send `Sec-Fetch-*` to trustworthy origins only, and then all of them, whereas Node's `fetch` sends the mode alone.
 */
function mayBeBrowser(headers: Headers): boolean {
  if (headers.get("origin") !== null || headers.get("sec-fetch-site") !== null) return true;
  const agent = headers.get("user-agent") ?? "";
  // PowerShell's `User-Agent` begins like a browser's.
  if (agent.startsWith("Mozilla/") && !agent.includes("PowerShell/")) return true;
  const hasBrowserEncodings = /deflate|identity/.test(headers.get("accept-encoding") ?? "");
  return hasBrowserEncodings && headers.get("accept-language") !== null && headers.get("sec-fetch-mode") === null;
}

/** Browsers send `Connection: keep-alive` except for a WebSocket, and a page can't change that. Proxies drop or replace it. */
function isProxied(headers: Headers): boolean {
  const isDirect = /keep-alive/i.test(headers.get("connection") ?? "") || headers.get("upgrade") !== null;
  return !isDirect || proxyHeaders.some((header) => headers.get(header) !== null);
}

const foreign = (reason: string): Page => ({ type: "foreign", message: `forbidden: ${reason}` });
const shown = (text: string): string => JSON.stringify(text.slice(0, shownLengthMax));
const originOf = (url: string): string | undefined => /^\w+:\/\/[^/]+/.exec(url)?.[0];
const hostOf = (origin: string): string => origin.replace(/^https?:\/\//, "");
const nameOf = (host: string): string => host.replace(/:\d*$/, "").toLowerCase();

/** Returns the port of a `Host` header in plain HTTP. */
export const portOf = (host: string): number => Number(/:(\d+)$/.exec(host)?.[1] ?? 80);

/** Normalizes an origin as browsers do, and maps loopback addresses to `localhost`. */
const canonical = (origin: string): string =>
  origin
    .toLowerCase()
    .replace(/^(http:.*):80$|^(https:.*):443$/, "$1$2")
    .replace(loopbackName, "//localhost");
