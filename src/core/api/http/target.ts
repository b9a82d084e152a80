import { databaseNameFault, done, failed, type Outcome } from "../../base/mod.ts";
import { inDatabase, type Parameters, parseParameters } from "./parameters.ts";
import { percentDecode } from "./query-string.ts";

/** The parts of a request's URL. Frozen, and shared by all requests with the same URL. */
export interface Target {
  /** Percent-decoded, otherwise as it came: `..` and `//` stay. */
  readonly path: string;
  /** The text behind the `?`, as it came. Null without a `?`. */
  readonly rawQuery: string | null;
  /** The path for the router: see `routedPath`. */
  readonly route: string;
  /** The error is the body of a 400. */
  readonly parameters: Outcome<Parameters>;
}

const cachedUrlLengthMax = 512;
const cachedUrlsMax = 256;

/** A few hundred short URLs. There are two generations, so a flood of different URLs neither grows the cache nor empties it. */
class TargetCache {
  #young = new Map<string, Target>();
  #old = new Map<string, Target>();

  get(url: string): Target | undefined {
    const known = this.#young.get(url);
    if (known !== undefined) return known;
    const old = this.#old.get(url);
    return old === undefined ? old : this.keep(url, old);
  }

  keep(url: string, target: Target): Target {
    if (url.length > cachedUrlLengthMax) return target;
    if (this.#young.size >= cachedUrlsMax) {
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#young.set(url, target);
    return target;
  }
}

/** A URL with the name of a database: all before the name, and the name. */
const namedUrl = /^([^?#]*(?:\?(?:[^#]*?&)??db=|\/dev\/))([a-z0-9_-]{1,64})(?=[&/]|$)/;
/** Stands for any name in the cache. */
const anyName = "-";

/** Parses URLs and caches them: clients send the same ones again and again. */
export class Targets {
  readonly #plain = new TargetCache();
  /** There may be a million names. So they have a cache of their own, and the rest of their URL is parsed once for all. */
  readonly #named = new TargetCache();
  readonly #parsed: (target: Target) => void;

  /** `parsed` is called for each URL that is not in the cache. */
  constructor(parsed: (target: Target) => void = () => undefined) {
    this.#parsed = parsed;
  }

  /** `url` is absolute, as `Request.url` is. */
  read(url: string): Target {
    return this.#plain.get(url) ?? this.#named.get(url) ?? this.#readNew(url);
  }

  #readNew(url: string): Target {
    const [start, head, name] = (url.includes("db=") || url.includes("/dev/") ? namedUrl.exec(url) : null) ?? [];
    if (start === undefined || head === undefined || name === undefined) return this.#plain.keep(url, this.#parse(url));
    const anyUrl = head + anyName + url.slice(start.length);
    const any = this.#plain.get(anyUrl) ?? this.#plain.keep(anyUrl, this.#parse(anyUrl));
    if (!any.parameters.ok || any.parameters.value.database !== anyName) return this.#parse(url);
    const own = head.endsWith("/")
      ? { path: any.path.replace(`/dev/${anyName}/`, `/dev/${name}/`) }
      : { rawQuery: url.slice(url.indexOf("?") + 1).split("#", 1)[0] ?? "" };
    return this.#named.keep(url, { ...any, ...own, parameters: done(inDatabase(any.parameters.value, name, false)) });
  }

  #parse(url: string): Target {
    const target = parseTarget(url);
    this.#parsed(target);
    return target;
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
  if (!path.ok) return { path: "", rawQuery, route: rawPath, parameters: failed(`invalid URL escape "${path.error}"`) };
  const parameters = withNameIn(path.value, parseParameters(rawQuery ?? ""));
  return { path: path.value, rawQuery, route: routedPath(path.value), parameters };
}

/**
 * The path of a named database for libSQL's clients: `/dev/NAME/`. The clients replace all behind the last
 * slash of their URL, so a URL without that slash loses the name.
 */
const namedPath = /\/dev\/(?:(.*)\/)?(?:v1\/(?:execute|batch)|v2\/pipeline|v3(?:-protobuf)?\/(?:pipeline|cursor))$/;

function withNameIn(path: string, parameters: Outcome<Parameters>): Outcome<Parameters> {
  const found = namedPath.exec(path);
  if (found === null || !parameters.ok) return parameters;
  const [, name] = found;
  if (name === undefined) return failed("the URL of a named database ends with a slash: /dev/NAME/");
  const fault = parameters.value.database === null ? databaseNameFault(name) : "db can't be used with /dev/NAME/";
  return fault === null ? done(inDatabase(parameters.value, name, false)) : failed(fault);
}

const prefixes = /^\/(?:db\/(?:execute|query|request|backup|load|sql)|remove|status|nodes|readyz)/;
/** Clients of libSQL append their paths to the path in their URL. That prefix is ignored, except `namedPath`. */
const hrana = /^\/.+(\/(?:v1\/(?:execute|batch)|v2\/pipeline|v3(?:-protobuf)?\/(?:pipeline|cursor)))$/;
/** The clients first ask which versions of the protocol the server knows. */
const hranaVersion = /\/dev\/[^/]+(\/v(?:[123]|3-protobuf))$/;
const folders = /^\/(?:console|debug\/pprof)(?=[^/])/;

/**
 * Returns the path for Hono's router. Some routes of rqlite match every path that begins with theirs: `/db/queryfoo` is
 * `/db/query`, and `/consoleX` is a missing file of the console. `/debug/pprofheap` is no profile, so it must not become
 * `/debug/pprof/heap`.
 */
function routedPath(path: string): string {
  return (
    prefixes.exec(path)?.[0] ??
    hrana.exec(path)?.[1] ??
    hranaVersion.exec(path)?.[1] ??
    path.replace(folders, (folder) => (folder === "/console" ? `${folder}/` : `${folder}//`))
  );
}

/** Returns path and query for a `Location` header. Escapes all characters that a header can't hold. */
export function locationOf(target: Target): string {
  const text = target.rawQuery === null ? target.path : `${target.path}?${target.rawQuery}`;
  return text.replace(/[^\x21-\x7e]/gu, (character) => encodeURIComponent(wellFormed(character)));
}

const wellFormed = (character: string): string => (/\p{Surrogate}/u.test(character) ? "\ufffd" : character);
