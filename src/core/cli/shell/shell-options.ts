import { databaseNameError, done, failed, type Outcome, parseGoDuration, protocolTexts } from "../../base/mod.ts";
import type { ListedOption } from "../../config/mod.ts";
import type { TransferTimeout } from "../../ports/mod.ts";
import { connectionOptions, readNodeUrls, type TlsSettings } from "../connection/mod.ts";
import { looksLikeAddress, looksLikeInput, looksLikePath } from "./argument-kinds.ts";
import { type AnyMode, allModes } from "./table-text.ts";

/** Option of the shell. The names, defaults and ways to write them are rqlite's. */
interface ShellOption {
  /** Empty if the option has only its long name. */
  readonly short: string;
  /** Null: a flag without a value. */
  readonly initial: string | null;
  readonly placeholder?: string;
  readonly sentence: string;
  readonly choices?: readonly string[];
  /** Its name in `migrate` and `bench`. */
  readonly sharedName?: string;
}

function shared(sharedName: keyof typeof connectionOptions, short: string, remark = ""): ShellOption {
  const { placeholder, sentence } = connectionOptions[sharedName];
  // Under rqlite's name, a long option needs both dashes.
  return {
    short,
    sharedName,
    initial: "",
    placeholder: placeholder ?? "",
    sentence: sentence.replace(" -", " --") + remark,
  };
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
  host: {
    short: "H",
    initial: "127.0.0.1",
    placeholder: "HOST",
    sentence: "Address of a node, with or without its port.",
  },
  port: { short: "p", initial: "4001", placeholder: "PORT", sentence: "Its HTTP port." },
  prefix: {
    short: "P",
    initial: "/",
    placeholder: "PATH",
    sentence: "Path in front of the API's own, if a proxy adds one.",
  },
  insecure: { short: "i", initial: null, sentence: "Accept any certificate." },
  "ca-cert": shared("ca-cert", "c"),
  "client-cert": shared("client-cert", "d"),
  "client-key": shared("client-key", "k"),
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
  url: shared("url", "", " Other options override its parts."),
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
    sentence: "End at the first error even if the input is typed. Scripts always do.",
  },
  database: shared("db", "d", " Beside --client-key, -d stands for --client-cert unless that is given."),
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
  readonly mode: AnyMode | null;
  readonly headers: boolean | null;
  readonly separator: string | null;
  readonly bails: boolean;
  /** Null: the default database. */
  readonly database: string | null;
}

export interface ShellSettings extends TlsSettings {
  /** `host:port`; the first is asked first. */
  readonly hosts: readonly string[];
  /** Begins and ends with a slash. */
  readonly prefix: string;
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

/** A command line, sorted into options and the rest. */
interface Arguments {
  readonly given: Map<OptionName, string>;
  readonly lines: string[];
  headers: boolean | null;
}

const isOn = ({ given }: Arguments, name: OptionName): boolean => /^(?:true|yes|y|1)$/i.test(given.get(name) ?? "");

/** Reads the command line. `hostVariable`: the environment's `RQLITE_HOST`. */
export function readShellOptions(
  args: readonly string[],
  hostVariable: string | undefined,
  isRqlite = true,
  exists: (path: string) => boolean = () => false,
): Outcome<ShellCommandLine> {
  const sorted = sortArguments(args, isRqlite);
  if (!sorted.ok) return sorted;
  if (isOn(sorted.value, "help")) {
    // In psql and mysql, `-h` names the host.
    const hasHost = sorted.value.lines.some((line) => args[args.indexOf(line) - 1] === "-h" && !looksLikeInput(line));
    return hasHost
      ? failed('ERR! -h prints the help. To name a host, write quolite sql -H HOST "SQL"')
      : done({ type: "help" });
  }
  if (isOn(sorted.value, "version")) return done({ type: "version" });
  const mistake = isRqlite ? null : misplacedArgument(sorted.value, exists);
  if (mistake !== null) return failed(`ERR! ${mistake}`);
  const settings = settingsOf(sorted.value, hostVariable);
  if (!settings.ok) return settings;
  const work = workOf(sorted.value);
  return work.ok ? done({ type: "run", work: work.value, settings: settings.value }) : work;
}

function sortArguments(args: readonly string[], isRqlite: boolean): Outcome<Arguments> {
  // In rqlite's shell `-d` names a certificate, which is of no use without its key.
  const spelled = args.map((token, at) => (isRqlite ? token : longForm(token, args[at + 1])));
  const has = (flag: RegExp): boolean => spelled.some((token) => flag.test(token));
  const known = isRqlite ? rqliteTable : table;
  const isDatabaseShort = !isRqlite && (!has(/^(?:-[ibv]*k|--client-key)/) || has(/^--client-cert/));
  const letters = isDatabaseShort ? withoutCert : known;
  const sorted: Arguments = { given: new Map(), lines: [], headers: null };
  for (let at = 0; at < args.length; at++) {
    const token = spelled[at] ?? "";
    if (takeOther(sorted, token, isRqlite)) continue;
    const found = token.startsWith("--") ? readLong(token, known) : readShort(token, letters);
    if (!found.ok) return found;
    for (const { name, value } of found.value)
      sorted.given.set(name, value ?? (options[name].initial === null ? "true" : (args[++at] ?? "")));
  }
  return done(sorted);
}

/** Takes an argument that is no option of the table. Returns false for any other. */
function takeOther(sorted: Arguments, token: string, isRqlite: boolean): boolean {
  if (token === "-" || token === "--") return true;
  // rqlite ignores other words.
  if (isRqlite) return !token.startsWith("-");
  if (/^--?(?:no)?headers?$/.test(token)) sorted.headers = !token.includes("no");
  else if (!token.startsWith("-") || /^--\s/.test(token)) sorted.lines.push(token.trim());
  else return false;
  return true;
}

/**
 * Gives a whole name its second dash. Such a name can also be a letter with its value: `-db` is `-d b`, and `-url` is `-u rl`. It keeps that
 * meaning unless the next argument can only be its value, because the shell would fail to run it.
 */
function longForm(token: string, next: string | undefined): string {
  const [, word = "", attached = ""] = /^--?([\w-]+)(=.*)?$/s.exec(token) ?? [];
  if (attached === "" && allModes.some((mode) => mode === word)) return `--mode=${word}`;
  const [name, option] = table.find(([own, { sharedName }]) => own === word || sharedName === word) ?? [];
  if (option === undefined) return token;
  const isAmbiguous = option.initial !== null && /^-[acdu]/.test(token);
  const hasValue = attached !== "" || (next !== undefined && !next.startsWith("-") && !looksLikeInput(next));
  return isAmbiguous && !hasValue ? token : `--${name}${attached}`;
}

/** Options that may have no effect, so that SQL in place of their value would be dropped without an error. */
const silentOptions = ["ca-cert", "client-cert", "client-key", "alternatives"] as const;

/** Returns an error for an argument in the place where another program's shell takes it. It quotes no URL, which may have a password. */
function misplacedArgument({ given, lines }: Arguments, exists: (path: string) => boolean): string | null {
  const name = silentOptions.find((one) => {
    const value = given.get(one) ?? "";
    const isMistypedSql = one === "ca-cert" && lines.length === 0 && !looksLikePath(value);
    return (isMistypedSql || looksLikeInput(value)) && !exists(value);
  });
  if (name !== undefined)
    return `-${options[name].short} (--${name}) expects ${options[name].placeholder}, found SQL or a command. To run it, write quolite sql "SQL"`;
  const [first = ""] = lines;
  if (/^\S+\.(?:db|sqlite3?)$/.test(first))
    return `this shell connects to a node and can't open files. To replace the node's database with it: quolite sql '.restore ${first}'`;
  if (lines.some((line) => line.includes(":") && looksLikeAddress(line) && !/\s/.test(line)))
    return "expected SQL or a command, found an address. To connect to it, write quolite sql -url URL";
  const isUrl = given.get("host")?.includes("://") && !given.has("alternatives");
  return isUrl ? "-H expects a host, found a URL. Write quolite sql -url URL" : null;
}

function workOf(sorted: Arguments): Outcome<ShellWork> {
  const { given, lines, headers } = sorted;
  const mode = allModes.find((name) => name === given.get("mode")) ?? null;
  if (mode === null && given.has("mode")) return failed(`ERR! --mode must be one of ${allModes.join(", ")}`);
  const database = given.get("database") ?? null;
  const nameError =
    database === null || database === protocolTexts.defaultDatabase ? null : databaseNameError(database);
  if (nameError !== null) return failed(`ERR! ${nameError}`);
  const separator = given.get("separator")?.replace(/^\\t$/, "\t") ?? null;
  if (mode === "csv" && separator !== null && !/^[^\w"'.+\-\r\n]$/.test(separator))
    return failed("ERR! the separator of CSV must be one character such as ; or |");
  return done({ lines, mode, headers, separator, bails: isOn(sorted, "bail"), database });
}

function settingsOf(sorted: Arguments, hostVariable: string | undefined): Outcome<ShellSettings> {
  const implied = readUrls(sorted.given.get("url"));
  if (!implied.ok) return implied;
  const given = new Map([...implied.value, ...sorted.given]);
  const isPlaced = given.has("host") || given.has("port") || given.has("scheme");
  const variable = isPlaced || hostVariable === undefined ? done(splitHost(sorted)) : readHostVariable(hostVariable);
  if (!variable.ok) return variable;
  const place = variable.value;
  const value = (name: OptionName): string => given.get(name) ?? options[name].initial ?? "";
  const scheme = place.scheme ?? value("scheme");
  if (scheme !== "http" && scheme !== "https") return failed(`unsupported protocol ${scheme}`);
  const port = place.port ?? value("port");
  if (!/^\d+$/.test(port)) return failed(`ERR! \`${port}' couldn't converted to an uint`);
  if (Number(port) > 65_535) return failed("ERR! value overflow");
  const timeout = value("http-timeout");
  const duration = parseGoDuration(/^\d+$/.test(timeout) ? `${timeout}s` : timeout);
  if (!duration.ok) return failed(`ERR! time: invalid duration ${JSON.stringify(timeout)}`);
  const alternatives = value("alternatives").split(",");
  return done({
    hosts: [
      joinHostPort(place.host ?? value("host"), port),
      ...alternatives.map((text) => text.trim()).filter((text) => text !== ""),
    ],
    scheme,
    prefix: `/${value("prefix")}/`.replace(/\/+/g, "/"),
    insecure: isOn(sorted, "insecure"),
    caFile: value("ca-cert"),
    certFile: value("client-cert"),
    keyFile: value("client-key"),
    user: value("user"),
    timeout: { of: given.has("http-timeout") ? "duration" : "silence", limitMs: Number(duration.value) / 1e6 },
  });
}

/** Reads `-H HOST:PORT`. As with `--url`, `-p` overrides the port. */
function splitHost({ given }: Arguments): Place {
  const [, host, port] = /^(\[.*\]|[^:]+):(\d+)$/.exec(given.get("host") ?? "") ?? [];
  return host === undefined ? {} : { host, port: given.get("port") ?? port };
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

/** Returns the options that the value of `--url` stands for. */
function readUrls(text: string | undefined): Outcome<readonly (readonly [OptionName, string])[]> {
  if (text === undefined) return done([]);
  const urls = readNodeUrls(text);
  if (!urls.ok) return failed(`ERR! ${urls.error}`);
  const { first, others, user } = urls.value;
  const portOf = ({ port, protocol }: URL): string => port || (protocol === "https:" ? "443" : "80");
  return done([
    ["scheme", first.protocol.slice(0, -1)],
    ["host", first.hostname],
    ["port", portOf(first)],
    ["prefix", first.pathname],
    ["user", user],
    ["alternatives", others.map((other) => joinHostPort(other.hostname, portOf(other))).join()],
  ]);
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
  return known.map(([name, { short, sharedName, initial, placeholder, ...rest }]) => ({
    ...rest,
    names: [
      ...(short !== "" && known.findLast(([, other]) => other.short === short)?.[0] === name ? [`-${short}`] : []),
      `--${name}`,
      ...(sharedName === undefined || known === rqliteTable ? [] : [`-${sharedName}`]),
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
