import { basicHeader } from "../../auth/mod.ts";
import { done, failed, type Outcome } from "../../base/mod.ts";
import { type ParsedFlags, string } from "../../config/mod.ts";
import { type ClientTls, FileError, type Files, type Process, readText } from "../../ports/mod.ts";

export const connectionOptions = {
  url: string(
    "http://localhost:4001",
    "URL,…",
    "Nodes, with USER:PASSWORD@ if needed. For a token, set QUOLITE_TOKEN.",
  ),
  db: string("", "NAME", "Named database to use instead of the default one."),
  d: string("", "NAME", "The same as -db."),
  "ca-cert": string("", "FILE", "PEM file of the authorities that the nodes' certificates are checked against."),
  "client-cert": string("", "FILE", "PEM certificate to log in with."),
  "client-key": string("", "FILE", "PEM private key of -client-cert."),
};

type Values = ParsedFlags<typeof connectionOptions>["values"];

/** Returns an empty text for the default database. */
export const databaseOf = ({ db, d }: Values): string => db || d;

export function connectionError({ db, d }: Values, given: ReadonlyMap<string, readonly string[]>): string | null {
  // An unset variable in a script must not select the default database.
  const empty = ["db", "d"].find((name) => given.get(name)?.includes(""));
  if (empty !== undefined) return `-${empty} must not be empty`;
  return db !== "" && d !== "" && db !== d ? `expected one database, found -db ${db} and -d ${d}` : null;
}

export const withScheme = (address: string): string => (address.includes("://") ? address : `http://${address.trim()}`);

interface NodeUrls {
  readonly first: URL;
  readonly others: readonly URL[];
  /** `USER:PASSWORD` of the first URL, or an empty text. */
  readonly user: string;
}

/** Parses the value of `-url`. The error omits it, because it may contain a password. */
export function readNodeUrls(text: string): Outcome<NodeUrls> {
  const [address = "", ...others] = text.split(",").map(withScheme);
  try {
    const first = new URL(address);
    const user = first.username && decodeURIComponent(`${first.username}:${first.password}`);
    return done({ first, others: others.map((other) => new URL(other)), user });
  } catch {
    return failed("--url must be an address such as http://localhost:4001, or several with commas between them");
  }
}

/** Returns `QUOLITE_TOKEN`, or an empty text. */
export function readToken(system: Pick<Process, "env">): Outcome<string> {
  const token = system.env("QUOLITE_TOKEN")?.trim() ?? "";
  return /[^ -~]/.test(token) ? failed("QUOLITE_TOKEN must be a single line of ASCII characters") : done(token);
}

/** Returns the header for `USER:PASSWORD`, or else for the token. Both may be empty. */
export function authorizationOf(user: string, token = ""): Readonly<Record<string, string>> {
  const [name = "", ...password] = user.split(":");
  if (user !== "") return { Authorization: basicHeader(name, password.join(":")) };
  return token === "" ? {} : { Authorization: `Bearer ${token}` };
}

/** An empty path means that there is no such file. */
export interface TlsSettings {
  readonly scheme: "http" | "https";
  readonly insecure: boolean;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export const tlsOfFlags = (values: Values): TlsSettings => ({
  scheme: /https:/i.test(values.url) ? "https" : "http",
  insecure: false,
  caFile: values["ca-cert"],
  certFile: values["client-cert"],
  keyFile: values["client-key"],
});

/** Returns the settings for HTTPS. Throws FileError. */
export function readTls(files: Files, settings: TlsSettings): ClientTls | null {
  if (settings.scheme === "http") return null;
  const read = (path: string): string | null => {
    if (path === "") return null;
    const text = readText(files, path);
    if (text === null) throw new FileError("ENOENT", `open ${path}: no such file or directory`);
    return text;
  };
  const hasPair = settings.certFile !== "" && settings.keyFile !== "";
  return {
    cert: hasPair ? read(settings.certFile) : null,
    key: hasPair ? read(settings.keyFile) : null,
    authorities: read(settings.caFile),
    trustsAnyServer: settings.insecure,
    serverName: null,
  };
}
