import { done, failed, fileNameError, isAbsolute, type Outcome } from "../../base/mod.ts";
import { FileStore } from "./file-store.ts";
import type { ObjectStore } from "./object-store.ts";
import { SftpConnection } from "./sftp-connection.ts";
import { type SftpAccount, sftpLogin } from "./sftp-login.ts";
import { SftpStore } from "./sftp-store.ts";
import {
  type OpenedBucket,
  objectError,
  openGcs,
  openS3,
  type S3Settings,
  type StoreSources,
} from "./store-sources.ts";

/** Keys of the files in a Litestream replica. */
interface ReplicaLayout {
  /** Returns a file's key. With an empty name it is the prefix of the level's files. */
  fileKey(level: number, name: string): string;
  /** Returns the key of a file that is stored next to the levels, such as `quolite-cluster`. */
  ownKey(name: string): string;
  /** Directories in which Litestream before 0.5.19 kept the levels of the same URL. */
  readonly formerDirs?: readonly string[];
}

/** The location of a backup replica. */
export interface ReplicaPlace {
  readonly store: ObjectStore;
  readonly layout: ReplicaLayout;
  /** For log lines and `/status`. Contains no secrets. */
  readonly name: string;
}

/** A URL's parts, decoded. */
interface Parts {
  /** Without the port. */
  readonly host: string;
  /** Null for the scheme's default port. */
  readonly port: number | null;
  readonly user: string;
  /** Null: none. */
  readonly password: string | null;
  /** Without leading or trailing slashes. */
  readonly path: string;
  /** Query parameters, named in lower case without hyphens: Litestream accepts both `forcePathStyle` and `force-path-style`. */
  readonly query: ReadonlyMap<string, string>;
}

interface Scheme {
  /** For error messages. */
  readonly form: string;
  readonly parameters: readonly string[];
  /** Whether the URL may have a user and a password. */
  readonly hasLogin?: boolean;
  /** Tells whether a URL without a login may have a port after this host. */
  readonly hasPort?: (host: string, port: number) => boolean;
  readonly open: (parts: Parts, sources: StoreSources) => Outcome<ReplicaPlace>;
}

const schemes: ReadonlyMap<string, Scheme> = new Map<string, Scheme>([
  [
    "s3",
    {
      form: "s3://BUCKET/PREFIX",
      parameters: [
        "endpoint",
        "region",
        "forcePathStyle",
        "caFile",
        "skipVerify",
        "storageClass",
        "sse",
        "sseKmsKeyId",
        "putObjectContentMD5",
      ],
      hasPort: (host, port) => storeInHost(host, port) !== null,
      open: openS3Replica,
    },
  ],
  ["gs", { form: "gs://BUCKET/PREFIX", parameters: ["endpoint"], open: openGcsReplica }],
  ["file", { form: "file:///DIR", parameters: [], open: openDir }],
  ["sftp", { form: "sftp://USER@HOST/DIR", parameters: ["keyPath", "hostKey"], hasLogin: true, open: openSftpDir }],
]);

/** Litestream's parameters for tuning and signing requests. They don't affect what is stored. */
const ignored: readonly string[] = [
  "signpayload",
  "signacceptencoding",
  "requirecontentmd5",
  "partsize",
  "concurrency",
];

/** Opens a backup replica's store from a Litestream URL, without sending any request. Errors contain no secrets. */
export function openStoreUrl(text: string, sources: StoreSources): Outcome<ReplicaPlace> {
  const scheme = schemes.get(/^(\w+):\/\//.exec(text)?.[1]?.toLowerCase() ?? "");
  if (scheme === undefined) return failed(`the URL must be ${formsText()}`);
  const parts = partsOf(text, scheme);
  return parts.ok ? scheme.open(parts.value, sources) : parts;
}

function formsText(): string {
  const forms = Array.from(schemes.values(), ({ form }) => form);
  return `${forms.slice(0, -1).join(", ")} or ${forms.at(-1)}`;
}

/** Matches a password with an unescaped `/`, `?` or `#`. Its remainder would be parsed, and shown, as a path or parameter. */
const cutPassword = /^\w+:\/\/[^/?#]*:[^/?#]*[/?#].*@/;

function partsOf(text: string, { form, parameters, hasLogin = false, hasPort = () => false }: Scheme): Outcome<Parts> {
  const url = URL.canParse(text) && !cutPassword.test(text) ? new URL(text) : null;
  const [path = null, user = null, password = null] =
    url === null ? [] : [url.pathname, url.username, url.password].map(decoded);
  if (url === null || path === null || user === null || password === null || url.hash !== "")
    return failed(`invalid URL (it must be ${form}, with special characters as %XX)`);
  const port = hasPort(url.hostname, Number(url.port)) ? "" : url.port;
  if (!hasLogin && `${user}${password}${port}` !== "")
    return failed(`a URL ${form} must have no user, password or port`);
  const names = new Map(parameters.map((name) => [name.toLowerCase(), name]));
  const query = new Map<string, string>();
  for (const [given, value] of url.searchParams) {
    const name = given.replaceAll("-", "").toLowerCase();
    if (!names.has(name) && !ignored.includes(name))
      return failed(`unknown parameter "${given}" in the URL (known: ${parameters.join(", ") || "none"})`);
    query.set(name, value);
  }
  return done({
    host: url.hostname,
    port: url.port === "" ? null : Number(url.port),
    user,
    password: password === "" ? null : password,
    path: path.split("/").filter(Boolean).join("/"),
    query,
  });
}

/** Returns null if the text is not valid. */
function decoded(text: string): string | null {
  try {
    return decodeURIComponent(text);
  } catch {
    return null;
  }
}

/** Stores whose host may follow the bucket's name in Litestream's URLs. The group is the region. */
const storeHosts: readonly RegExp[] = [
  /(?:^|\.)([^.]+)\.digitaloceanspaces\.com$/,
  /(?:^|\.)([^.]+)\.linodeobjects\.com$/,
  /(?:^|\.)s3\.([^.]+)\.backblazeb2\.com$/,
  /(?:^|\.)s3\.([^.]+)\.scw\.cloud$/,
  /(?:^|\.)s3\.filebase\.com$/,
  /(?:^|\.)br-[^.]+\.storage\.[^.]+\.([^.]+)\.[^.]+\.neon\.tech$/,
  /\.localhost$/,
];

/** Splits `BUCKET.STORE`. Returns null if the whole host is a bucket's name. */
function storeInHost(host: string, port: number | null): Pick<S3Settings, "bucket" | "endpoint" | "region"> | null {
  const [, amazonBucket, region = ""] = /^(.+)\.s3(?:\.([^.]+))?\.amazonaws\.com$/.exec(host) ?? [];
  if (amazonBucket !== undefined) return port === null ? { bucket: amazonBucket, endpoint: "", region } : null;
  const found = storeHosts.map((pattern) => pattern.exec(host)).find((match) => match !== null);
  if (found === undefined) {
    // A bucket's name may have dots, so only a port marks the rest as a host. A bare IP address has no bucket.
    const [, bucket, server] = /^(?!(?:\d+\.){3}\d+$)([^.]+)\.(.+)$/.exec(host) ?? [];
    const endpoint = `${port === 443 ? "https" : "http"}://${server}:${port}`;
    return bucket && port !== null ? { bucket, endpoint, region: "us-east-1" } : null;
  }
  const endpoint = `${found[0].replace(/^\./, "")}${port === null ? "" : `:${port}`}`;
  return { bucket: host.slice(0, found.index), endpoint, region: found[1] ?? "" };
}

function openS3Replica({ host, port, path, query }: Parts, sources: StoreSources): Outcome<ReplicaPlace> {
  const [style, skipVerify] = [flagOf(query, "forcePathStyle"), flagOf(query, "skipVerify")];
  if (!style.ok) return style;
  if (!skipVerify.ok) return skipVerify;
  const sendsMd5 = flagOf(query, "putObjectContentMD5");
  if (!sendsMd5.ok) return sendsMd5;
  // Litestream splits the host of every other store even if there is an endpoint.
  const named = host.endsWith(".neon.tech") && port === null && query.get("endpoint") ? null : storeInHost(host, port);
  if (named?.bucket === "") return failed(`the URL needs a bucket: s3://BUCKET.${named.endpoint}/PREFIX`);
  const endpoint = query.get("endpoint") ?? named?.endpoint ?? "";
  if (!query.has("endpoint") && endpoint.startsWith("http://") && !isLocal(endpoint) && !isInternal(endpoint))
    return failed(
      `${hostOf(endpoint)} may be a public host, so the URL must say whether to encrypt the connection: s3://BUCKET/PREFIX?endpoint=https://HOST:PORT, or the same with http://`,
    );
  const isPlain = !endpoint.includes("://") && isLocal(endpoint) && (query.has("endpoint") || port !== 443);
  const settings = {
    bucket: named?.bucket ?? host,
    endpoint: isPlain ? `http://${endpoint}` : endpoint,
    region: query.get("region") ?? named?.region ?? "",
    forcePathStyle: style.value,
    keys: null,
    sse: query.get("sse") ?? "",
    kmsKeyId: query.get("ssekmskeyid") ?? "",
    storageClass: query.get("storageclass") ?? "",
    caFile: query.get("cafile") ?? "",
    skipsVerify: skipVerify.value === true,
    sendsMd5: sendsMd5.value === true,
  };
  const env = (name: string): string | undefined =>
    sources.env(name) || sources.env(name.replace(/^AWS(?=_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY)$)/, "LITESTREAM"));
  const opened = openS3(settings, { ...sources, env });
  const layout = layoutOf(path, (level) => String(level).padStart(4, "0"));
  return placeIn(opened, path, { ...layout, formerDirs: path === "" ? [".", ""] : [] });
}

function openGcsReplica({ host: bucket, path, query }: Parts, sources: StoreSources): Outcome<ReplicaPlace> {
  const settings = { bucket, endpoint: query.get("endpoint") ?? "", keyFile: "", kmsKeyName: "" };
  return placeIn(openGcs(settings, sources), path, layoutOf(path, ltxDir));
}

function placeIn(opened: Outcome<OpenedBucket>, path: string, layout: ReplicaLayout): Outcome<ReplicaPlace> {
  if (!opened.ok) return opened;
  const { store, name } = opened.value;
  if (path === "") return done({ store, layout, name });
  const fault = objectError("prefix", path);
  return fault === null ? done({ store, layout, name: `${name}/${path}` }) : failed(fault);
}

function openDir({ host, path }: Parts, { ports, os, dirs }: StoreSources): Outcome<ReplicaPlace> {
  const isWindows = os === "windows";
  const dir = !isWindows ? `/${path}` : host === "" ? `${path}/` : `//${host}/${path}`;
  if (isWindows && (path === "" || !isAbsolute(dir, os)))
    return failed("on Windows, a directory's URL must be file:///C:/DIR or file://SERVER/SHARE/DIR");
  if (!isWindows && (host !== "" || path === ""))
    return failed("a directory's URL must be file:///DIR with an absolute path");
  const fault = fileNameError(dir, os);
  if (fault !== null) return failed(fault);
  const store = new FileStore(dirs, ports, dir);
  return done({ store, layout: layoutOf("", ltxDir), name: `file://${host}/${path}` });
}

/** As in Litestream, the path is relative to the user's home directory. */
function openSftpDir(parts: Parts, { ports, os, files, sftp, env }: StoreSources): Outcome<ReplicaPlace> {
  const { host, port, user, password, path, query } = parts;
  if (host === "" || user === "" || path === "") return failed("an SSH server's URL must be sftp://USER@HOST/DIR");
  const fault = objectError("folder", path);
  if (fault !== null) return failed(fault);
  const account: SftpAccount = {
    host: host.replace(/^\[(.*)\]$/, "$1"),
    port: port ?? 22,
    user,
    password,
    keyPath: query.get("keypath") ?? null,
    hostKey: query.get("hostkey") ?? null,
  };
  const connection = new SftpConnection(ports, sftp, () => sftpLogin(account, { os, files, env }));
  const name = `sftp://${user}@${host}${port === null ? "" : `:${port}`}/${path}`;
  return done({ store: new SftpStore(ports, connection, path), layout: layoutOf("", ltxDir), name });
}

const ltxDir = (level: number): string => `ltx/${level}`;

function layoutOf(path: string, dirOf: (level: number) => string): ReplicaLayout {
  const ownKey = (name: string): string => (path === "" ? name : `${path}/${name}`);
  return { fileKey: (level, name) => ownKey(`${dirOf(level)}/${name}`), ownKey };
}

/** Returns an endpoint's host in lower case, and an IPv4 address as four decimal numbers. The scheme is optional. */
const hostOf = (endpoint: string): string =>
  URL.parse(endpoint.includes("://") ? endpoint : `http://${endpoint}`)?.hostname ?? "";

const privateAddress = /^(?:(?:10|127)\.\d+|192\.168|172\.(?:1[6-9]|2\d|3[01]))\.\d+\.\d+$/;
const localName = /(?:^|\.)localhost$|\.local$/;

/** Whether an endpoint without a scheme gets plain HTTP, as in Litestream. */
const isLocal = (endpoint: string): boolean => [privateAddress, localName].some((form) => form.test(hostOf(endpoint)));

/** Whether only a private network can resolve an endpoint's host, as with the services of Compose and Kubernetes. */
const isInternal = (endpoint: string): boolean => /^[^.]+$|\.(?:svc|internal|lan|home\.arpa)$/.test(hostOf(endpoint));

/** Parses a boolean query parameter. The value is null if the parameter is missing. */
function flagOf(query: Parts["query"], name: string): Outcome<boolean | null> {
  const text = query.get(name.toLowerCase()) ?? "";
  if (text === "") return done(null);
  if (/^(?:true|1|t|yes)$/i.test(text)) return done(true);
  return /^(?:false|0|f|no)$/i.test(text) ? done(false) : failed(`${name} must be true or false, not "${text}"`);
}
