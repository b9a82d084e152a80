import { databaseNameError, done, failed, type Outcome, parseGoDuration } from "../../base/mod.ts";
import type { ListedOption } from "../../config/mod.ts";
import type { TransferTimeout } from "../../ports/mod.ts";
import { allModes } from "./table-text.ts";

/** Option of the shell. The names, defaults and ways to write them are rqlite's. */
interface ShellOption {
  /** Empty if the option has only its long name. */
  readonly short: string;
  /** Null: a flag without a value. */
  readonly initial: string | null;
  readonly placeholder?: string;
  readonly sentence: string;
  readonly choices?: readonly string[];
}

const options = {
  help: { short: "h", initial: null, sentence: "Print this text." },
  alternatives: {
    short: "a",
    initial: "",
    placeholder: "HOST:PORT,…",
    sentence: "Other nodes, for when the first can't be reached.",
  },
  scheme: { short: "s", initial: "http", sentence: "http or https.", choices: ["http", "https"] },
  host: { short: "H", initial: "127.0.0.1", placeholder: "HOST", sentence: "Address of a node." },
  port: { short: "p", initial: "4001", placeholder: "PORT", sentence: "Its HTTP port." },
  prefix: {
    short: "P",
    initial: "/",
    placeholder: "PATH",
    sentence: "Path in front of the API's own, if a proxy adds one.",
  },
  insecure: { short: "i", initial: null, sentence: "Accept any certificate." },
  "ca-cert": {
    short: "c",
    initial: "",
    placeholder: "FILE",
    sentence: "PEM file of the authorities that the node's certificate is checked against.",
  },
  "client-cert": { short: "d", initial: "", placeholder: "FILE", sentence: "PEM certificate to log in with." },
  "client-key": { short: "k", initial: "", placeholder: "FILE", sentence: "PEM private key of --client-cert." },
  user: {
    short: "u",
    initial: "",
    placeholder: "USER:PASSWORD",
    sentence: "User to log in as. For a token, set QUOLITE_TOKEN instead.",
  },
  version: { short: "v", initial: null, sentence: "Print the version." },
  "http-timeout": {
    short: "t",
    initial: "30s",
    placeholder: "DURATION",
    sentence: "Limit for a request, such as 10s; 0 = none.",
  },
  url: {
    short: "",
    initial: "",
    placeholder: "URL,…",
    sentence: "Nodes, with USER:PASSWORD@ if needed; also as -url. Other options override its parts.",
  },
  mode: {
    short: "m",
    initial: "",
    placeholder: "MODE",
    sentence: "How results are printed; also as -csv, -json, -box and so on.",
    choices: allModes,
  },
  separator: {
    short: "",
    initial: "",
    placeholder: "TEXT",
    sentence: "Separator for .import and the modes list, quote and csv; also as -separator.",
  },
  bail: {
    short: "b",
    initial: null,
    sentence: "End at the first error, with the exit code 1. SQL on the command line always does.",
  },
  database: {
    short: "d",
    initial: "",
    placeholder: "NAME",
    sentence: "Named database to work in. Beside --client-key, -d stands for --client-cert unless that is given.",
  },
} as const satisfies Readonly<Record<string, ShellOption>>;
type OptionName = keyof typeof options;

const table: readonly (readonly [OptionName, ShellOption])[] = Object.entries(options) as [OptionName, ShellOption][];

const ownNames: readonly OptionName[] = ["url", "mode", "separator", "bail", "database"];
const rqliteTable = table.filter(([name]) => !ownNames.includes(name));
const withoutCert = table.filter(([name]) => name !== "client-cert");
type Table = typeof table;

/** Work that the command line of `quolite sql` names. */
export interface ShellWork {
  /** Statements and commands that run in place of the input. */
  readonly lines: readonly string[];
  readonly mode: (typeof allModes)[number] | null;
  readonly headers: boolean | null;
  readonly separator: string | null;
  readonly bails: boolean;
  /** Null: the default database. */
  readonly database: string | null;
}

export interface ShellSettings {
  /** `host:port`; the first is asked first. */
  readonly hosts: readonly string[];
  readonly scheme: "http" | "https";
  /** Begins and ends with a slash. */
  readonly prefix: string;
  readonly insecure: boolean;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
  readonly user: string;
  /** Used if `user` is empty. */
  readonly token?: string;
  /** 0: no limit. */
  readonly timeout: TransferTimeout;
}

type ShellCommandLine =
  | { readonly type: "run"; readonly settings: ShellSettings; readonly work: ShellWork }
  | { readonly type: "help" }
  | { readonly type: "version" };

/** Reads the command line. `hostVariable`: the environment's `RQLITE_HOST`. */
export function readShellOptions(
  args: readonly string[],
  hostVariable: string | undefined,
  isRqlite = true,
): Outcome<ShellCommandLine> {
  const known = isRqlite ? rqliteTable : table;
  // In rqlite's shell `-d` names a certificate, which is of no use without its key.
  const has = (flag: RegExp): boolean => args.some((token) => flag.test(token));
  const isDatabaseShort = !isRqlite && (!has(/^(?:-[ibv]*k|--client-key)/) || has(/^--client-cert/));
  const lines: string[] = [];
  let headers: boolean | null = null;
  const given = new Map<OptionName, string>();
  for (let at = 0; at < args.length; at++) {
    const token = args[at] ?? "";
    if (token === "-" || token === "--") continue;
    if (!token.startsWith("-") || (!isRqlite && /^--\s/.test(token))) {
      // rqlite ignores other words.
      if (!isRqlite) lines.push(token.trim());
      continue;
    }
    // These are the flags of sqlite3.
    const word = isRqlite ? "" : token.replace(/^--?/, "");
    if (/^(?:no)?headers?$/.test(word)) {
      headers = word.startsWith("h");
      continue;
    }
    const long = allModes.some((mode) => mode === word)
      ? `--mode=${word}`
      : /^(?:bail$|separator(?:=|$))/.test(word) || isUrlOption(word, args[at + 1])
        ? `--${word}`
        : token;
    const found = long.startsWith("--")
      ? readLong(long, known)
      : readShort(token, isDatabaseShort ? withoutCert : known);
    if (!found.ok) return found;
    for (const { name, value } of found.value) {
      if (value !== null) given.set(name, value);
      else if (options[name].initial === null) given.set(name, "true");
      else given.set(name, args[++at] ?? "");
    }
  }
  const isOn = (name: OptionName): boolean => /^(?:true|yes|y|1)$/i.test(given.get(name) ?? "");
  if (isOn("help")) return done({ type: "help" });
  if (isOn("version")) return done({ type: "version" });
  const implied = readUrls(given.get("url"));
  if (!implied.ok) return implied;
  for (const [name, text] of implied.value) given.set(name, given.get(name) ?? text);
  const isPlaced = given.has("host") || given.has("port") || given.has("scheme");
  const variable = isPlaced || hostVariable === undefined ? null : readHostVariable(hostVariable);
  if (variable !== null && !variable.ok) return variable;
  const place = variable?.value ?? {};
  const value = (name: OptionName): string => given.get(name) ?? options[name].initial ?? "";
  const scheme = place.scheme ?? value("scheme");
  if (scheme !== "http" && scheme !== "https") return failed(`unsupported protocol ${scheme}`);
  const port = place.port ?? value("port");
  if (!/^\d+$/.test(port)) return failed(`ERR! \`${port}' couldn't converted to an uint`);
  if (Number(port) > 65_535) return failed("ERR! value overflow");
  const timeout = value("http-timeout");
  const duration = parseGoDuration(/^\d+$/.test(timeout) ? `${timeout}s` : timeout);
  if (!duration.ok) return failed(`ERR! time: invalid duration ${JSON.stringify(timeout)}`);
  const mode = allModes.find((name) => name === given.get("mode")) ?? null;
  if (mode === null && given.has("mode")) return failed(`ERR! --mode must be one of ${allModes.join(", ")}`);
  if (/^\S+\.(?:db|sqlite3?)$/.test(lines[0] ?? ""))
    return failed(
      `ERR! this shell connects to a node and can't open files. To replace the node's database with it: quolite sql '.restore ${lines[0]}'`,
    );
  const database = given.get("database") ?? null;
  const nameError = database === null ? null : databaseNameError(database);
  if (nameError !== null) return failed(`ERR! ${nameError}`);
  const separator = given.get("separator")?.replace(/^\\t$/, "\t") ?? null;
  if (mode === "csv" && separator !== null && !/^[^\w"'.+\-\r\n]$/.test(separator))
    return failed("ERR! the separator of CSV must be one character such as ; or |");
  const alternatives = value("alternatives").split(",");
  return done({
    type: "run",
    work: { lines, mode, headers, separator, bails: isOn("bail") || lines.length > 0, database },
    settings: {
      hosts: [
        joinHostPort(place.host ?? value("host"), port),
        ...alternatives.map((text) => text.trim()).filter((text) => text !== ""),
      ],
      scheme,
      prefix: `/${value("prefix")}/`.replace(/\/+/g, "/"),
      insecure: isOn("insecure"),
      caFile: value("ca-cert"),
      certFile: value("client-cert"),
      keyFile: value("client-key"),
      user: value("user"),
      timeout: { of: given.has("http-timeout") ? "duration" : "silence", limitMs: Number(duration.value) / 1e6 },
    },
  });
}

/** An option on the command line. Null: its value is the next word, unless it is a flag. */
interface Given {
  readonly name: OptionName;
  readonly value: string | null;
}

function readLong(token: string, table: Table): Outcome<readonly Given[]> {
  const equals = token.indexOf("=");
  const name = token.slice(2, equals < 0 ? undefined : equals);
  const known = table.find(([other]) => other === name);
  if (known === undefined) return failed(`ERR! undefined option --${name}`);
  return done([{ name: known[0], value: equals < 0 ? null : token.slice(equals + 1) }]);
}

/** Reads `-H host`, `-Hhost`, `-H=host`, or several flags such as `-iv`. */
function readShort(token: string, table: Table): Outcome<readonly Given[]> {
  const found: Given[] = [];
  for (let at = 1; at < token.length; at++) {
    const known = table.find(([, { short }]) => short === token[at]);
    if (known === undefined) return failed(`ERR! undefined option -${token[at]}`);
    const [name, { initial }] = known;
    const rest = token.slice(at + 1);
    if (rest.startsWith("=")) return done([...found, { name, value: rest.slice(1) }]);
    if (initial !== null) return done([...found, { name, value: rest === "" ? null : rest }]);
    found.push({ name, value: null });
  }
  return done(found);
}

/** Before SQL, a command or another option, `-url` is `-u` with the user `rl`. */
const isUrlOption = (word: string, next: string | undefined): boolean =>
  word.startsWith("url=") || (word === "url" && next !== undefined && looksLikeAddress(next));

/** Ways in which an address can begin, but a statement can't. A bare word may be a statement, such as VACUUM. */
const addressStarts = {
  scheme: /^\w+:\/\//,
  login: /^[\w.%-]+:\S*@/,
  hostAndPort: /^\w[\w.@,-]*(?<![,-]):\d+(?:$|[,/])/,
  domain: /^\w[\w.@,-]*\.[a-zA-Z]+(?:$|[,/])/,
  ipAddress: /^\d+\.|^\[/,
} as const;

/** An empty text is most likely an unset variable. */
const looksLikeAddress = (text: string): boolean =>
  text === "" || Object.values(addressStarts).some((start) => start.test(text));

/** Returns the options that the value of `--url` stands for. */
function readUrls(text: string | undefined): Outcome<readonly (readonly [OptionName, string])[]> {
  if (text === undefined) return done([]);
  const parse = (address: string): URL => new URL(address.includes("://") ? address : `http://${address.trim()}`);
  const portOf = ({ port, protocol }: URL): string => port || (protocol === "https:" ? "443" : "80");
  const [first = "", ...others] = text.split(",");
  try {
    const url = parse(first);
    const alternatives = others.map(parse).map((other) => joinHostPort(other.hostname, portOf(other)));
    return done([
      ["scheme", url.protocol.slice(0, -1)],
      ["host", url.hostname],
      ["port", portOf(url)],
      ["prefix", url.pathname],
      ["user", url.username && decodeURIComponent(`${url.username}:${url.password}`)],
      ["alternatives", alternatives.join()],
    ]);
  } catch {
    return failed("ERR! --url must be an address such as http://localhost:4001, or several with commas between them");
  }
}

interface Place {
  readonly scheme?: string | undefined;
  readonly host?: string;
  readonly port?: string | undefined;
}

/** Reads `[scheme:]//host[:port]`. */
function readHostVariable(text: string): Outcome<Place> {
  const [, scheme, host = "", port] = /^(?:(\w+):)?\/\/(\[[^\]]*\]|[^:/]*)(?::(\d+))?/.exec(text) ?? [];
  if (host === "") return failed("RQLITE_HOST does not contain a hostname");
  return done({ scheme, host, port });
}

const joinHostPort = (host: string, port: string): string =>
  host.includes(":") && !host.startsWith("[") ? `[${host}]:${port}` : `${host}:${port}`;

/** The options for shell completions and the man page. */
export const shellOptions = listed(table);

/** Of two options with one letter, the later has it. */
function listed(known: Table): readonly ListedOption[] {
  return known.map(([name, { short, initial, placeholder, ...rest }]) => ({
    ...rest,
    names: [
      ...(short !== "" && known.findLast(([, other]) => other.short === short)?.[0] === name ? [`-${short}`] : []),
      `--${name}`,
    ],
    placeholder: initial === null ? null : (placeholder ?? "VALUE"),
    initialText: initial ?? "",
  }));
}

/** Returns the text of `--help`. */
export function shellHelp(isRqlite = true): string {
  const entries = listed(isRqlite ? rqliteTable : table).map(({ names, placeholder, initialText, sentence }) => {
    const value = placeholder === null ? "" : initialText === "" ? `=${placeholder}` : `[=${initialText}]`;
    return `  ${names.join(", ")}${value}\n      ${sentence}\n`;
  });
  const usage = isRqlite ? "" : "Usage: quolite sql [options] [SQL or .COMMAND]…\n\n";
  return `${usage}Options:\n\n${entries.join("\n")}`;
}
