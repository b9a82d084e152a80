import { databaseNameError, done, failed, type Outcome } from "../../base/mod.ts";
import { inDatabase, type Parameters, parseParameters } from "./parameters.ts";
import { percentDecode } from "./query-string.ts";

/** The parts of a request's URL. Frozen, and shared by all requests with the same URL. */
export interface Target {
  /** Percent-decoded but not normalized: `..` and `//` are kept. */
  readonly path: string;
  /** The undecoded text after the `?`, or null if there is no `?`. */
  readonly rawQuery: string | null;
  /** The path for the router: see `routedPath`. */
  readonly route: string;
  /** The error is the body of a 400. */
  readonly parameters: Outcome<Parameters>;
  /** Parts that select no database, although a client may think so: the host `NAME.localhost`, and a path before a Hrana route. */
  readonly impliedNames: readonly string[];
}

const cachedUrlLengthMax = 512;
const cachedUrlsMax = 512;
const missesMax = 64 * cachedUrlsMax;

/**
 * Caches a few hundred short URLs. A full cache admits no more until `missesMax` misses have passed, and then starts afresh. Evicting
 * an entry for each miss would let them all survive young-generation GC, which took up to 100 MB with 1,000 different URLs.
 */
class TargetCache extends Map<string, Target> {
  #misses = 0;

  keep(url: string, target: Target): Target {
    if (this.size === cachedUrlsMax && ++this.#misses % missesMax === 0) this.clear();
    if (this.size < cachedUrlsMax && url.length <= cachedUrlLengthMax) this.set(url, target);
    return target;
  }
}

/** Matches a URL that names a database, and captures the text before the name and the name itself. */
const namedUrl = /^([^?#]*(?:\?(?:[^#]*?&)??db=|\/dev\/))([a-z0-9_-]{1,64})(?=[&/]|$)/;
/** Placeholder for the database name in cache keys. */
const anyName = "-";

/** Parses URLs and caches the results, because clients keep sending the same ones. */
export class Targets {
  readonly #plain = new TargetCache();
  /** There may be a million database names, so their URLs get a separate cache, and the rest of the URL is parsed only once. */
  readonly #named = new TargetCache();

  /** `url` is absolute, as `Request.url` is. */
  read(url: string): Target {
    return this.#plain.get(url) ?? this.#named.get(url) ?? this.#readNew(url);
  }

  #readNew(url: string): Target {
    const [start, head, name] = (url.includes("db=") || url.includes("/dev/") ? namedUrl.exec(url) : null) ?? [];
    if (start === undefined || head === undefined || name === undefined) return this.#plain.keep(url, parseTarget(url));
    const anyUrl = head + anyName + url.slice(start.length);
    const any = this.#plain.get(anyUrl) ?? this.#plain.keep(anyUrl, parseTarget(anyUrl));
    if (!any.parameters.ok || any.parameters.value.database !== anyName) return parseTarget(url);
    const own = head.endsWith("/")
      ? { path: any.path.replace(`/dev/${anyName}/`, `/dev/${name}/`) }
      : { rawQuery: url.slice(url.indexOf("?") + 1).split("#", 1)[0] ?? "" };
    return this.#named.keep(url, { ...any, ...own, parameters: done(inDatabase(any.parameters.value, name, false)) });
  }
}

function parseTarget(url: string): Target {
  const pathStart = url.indexOf("/", url.indexOf("://") + 3);
  const fragment = url.indexOf("#", pathStart);
  const end = fragment < 0 ? url.length : fragment;
  const question = url.indexOf("?", pathStart);
  const pathEnd = question < 0 || question > end ? end : question;
  const rawQuery = pathEnd === end ? null : url.slice(pathEnd + 1, end);
  const rawPath = pathStart < 0 ? "/" : url.slice(pathStart, pathEnd);
  const path = percentDecode(rawPath, false);
  if (!path.ok)
    return {
      path: "",
      rawQuery,
      route: rawPath,
      parameters: failed(`invalid URL escape "${path.error}"`),
      impliedNames: [],
    };
  const route = routedPath(path.value);
  const parameters = withNameIn(path.value, parseParameters(rawQuery ?? "", route));
  const impliedNames = impliedNamesIn(hostIn(url), path.value);
  return { path: path.value, rawQuery, route, parameters, impliedNames };
}

export const hostIn = (url: string): string => /^\w+:\/\/([^/?#]*)/.exec(url)?.[1] ?? "";

/** Matches a host in the domain `localhost`, and captures its first label. */
export const underLocalhost = /^([\w-]{1,64})\.(?:[\w.-]{1,190}\.)?localhost\.?(?::\d+)?$/i;
/** The last parts of a path are the ones that the client has added to a proxy's prefix. */
const impliedPartsMax = 4;

function impliedNamesIn(host: string, path: string): readonly string[] {
  const parts = path
    .slice(0, Math.max(0, path.search(hranaEnd)))
    .split("/")
    .slice(-impliedPartsMax);
  const names = [underLocalhost.exec(host)?.[1] ?? "", ...parts].map((name) => name.toLowerCase());
  return names.filter((name) => databaseNameError(name) === null);
}

const hranaEnd = /\/(?:v1\/(?:execute|batch)|v2\/pipeline|v3(?:-protobuf)?\/(?:pipeline|cursor))$/;
const namedStart = "/dev/";

/**
 * Returns what stands between `/dev/` and a Hrana route, or null for other paths. libSQL clients name a database as `/dev/NAME/`. They
 * replace everything after the last slash of their URL, so without the trailing slash the name is lost, and the result is undefined.
 */
function nameBeforeHrana(path: string): string | null | undefined {
  const start = path.indexOf(namedStart);
  const end = start < 0 ? -1 : path.search(hranaEnd);
  const nameStart = start + namedStart.length;
  if (end < nameStart - 1) return null;
  return end < nameStart ? undefined : path.slice(nameStart, end);
}

/** libSQL's routes besides Hrana under that path. */
const namedPlainPath = /^\/dev\/([^/]+)(\/(?:dump|health|version|info|pull-updates)?)$/;

function withNameIn(path: string, parameters: Outcome<Parameters>): Outcome<Parameters> {
  const name = namedPlainPath.exec(path)?.[1] ?? nameBeforeHrana(path);
  if (name === null || !parameters.ok) return parameters;
  if (name === undefined) return failed("the URL of a named database ends with a slash: /dev/NAME/");
  const error = parameters.value.database === null ? databaseNameError(name) : "db can't be used with /dev/NAME/";
  return error === null ? done(inDatabase(parameters.value, name, false)) : failed(error);
}

const prefixes = /^\/(?:db\/(?:execute|query|request|backup|load|sql)|remove|promote|demote|status|nodes|readyz)/;
/** libSQL clients append their paths to the path of their base URL. That prefix is ignored unless it names a database. */
const hrana = /^\/.+(\/(?:v1\/(?:execute|batch)|v2\/pipeline|v3(?:-protobuf)?\/(?:pipeline|cursor)))$/;
/** libSQL clients first probe which protocol versions the server supports. */
const hranaVersion = /\/dev\/[^/]+(\/v(?:[123]|3-protobuf))$/;
const directories = /^\/(?:console|debug\/pprof)(?=[^/])/;

/**
 * Returns the path for Hono's router. Some rqlite routes match by prefix: `/db/queryfoo` is `/db/query`, and `/consoleX` is a missing
 * console file. `/debug/pprofheap` is not a profile, so it must not become `/debug/pprof/heap`.
 */
function routedPath(path: string): string {
  return (
    prefixes.exec(path)?.[0] ??
    hrana.exec(path)?.[1] ??
    hranaVersion.exec(path)?.[1] ??
    namedPlainPath.exec(path)?.[2] ??
    path.replace(directories, (prefix) => (prefix === "/console" ? `${prefix}/` : `${prefix}//`))
  );
}

/** Returns path and query for a `Location` header. Escapes all characters that a header can't hold. */
export function locationOf(target: Target): string {
  const text = target.rawQuery === null ? target.path : `${target.path}?${target.rawQuery}`;
  return text.replace(/[^\x21-\x7e]/gu, (character) => encodeURIComponent(wellFormed(character)));
}

const wellFormed = (character: string): string => (/\p{Surrogate}/u.test(character) ? "\ufffd" : character);
