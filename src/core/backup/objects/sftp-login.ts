import { done, failed, homeOf, messageOf, type Outcome } from "../../base/mod.ts";
import {
  type Files,
  type ReceivedHostKey,
  readLenientText,
  readText,
  SftpError,
  type SftpLogin,
} from "../../ports/mod.ts";

/** A server's public key, as listed in a `known_hosts` file. */
interface HostKey {
  /** `ssh-ed25519` */
  readonly type: string;
  /** In base64. */
  readonly key: string;
  readonly isRevoked: boolean;
}

/** Returns the name under which OpenSSH keeps a server's keys. */
export const knownName = (host: string, port: number): string =>
  (port === 22 ? host : `[${host}]:${port}`).toLowerCase();

/** Finds a server's keys in a `known_hosts` file, skipping malformed lines and certificate authorities. */
export async function findHostKeys(text: string, name: string): Promise<readonly HostKey[]> {
  const found: HostKey[] = [];
  for (const line of text.split("\n")) {
    const fields = line.trim().split(/\s+/);
    const marker = fields[0]?.startsWith("@") === true ? fields.shift() : undefined;
    const [hosts = "", type, key] = fields;
    if (hosts.startsWith("#") || type === undefined || key === undefined || marker === "@cert-authority") continue;
    if (await isNamed(hosts, name)) found.push({ type, key, isRevoked: marker === "@revoked" });
  }
  return found;
}

async function isNamed(hosts: string, name: string): Promise<boolean> {
  if (hosts.startsWith("|")) return isHashOf(hosts, name);
  const fitting = hosts.split(",").filter((pattern) => isMatch(pattern.replace(/^!/, ""), name));
  return fitting.length > 0 && !fitting.some((pattern) => pattern.startsWith("!"));
}

/** `*` stands for any characters, `?` for one. */
function isMatch(pattern: string, name: string): boolean {
  const source = pattern
    .replace(/[^\w*?]/g, "\\$&")
    .replace(/\*+/g, ".*")
    .replaceAll("?", ".");
  return new RegExp(`^${source}$`, "i").test(name);
}

/** Compares with a hashed name, `|1|SALT|HASH`. */
async function isHashOf(hashed: string, name: string): Promise<boolean> {
  const [, version, salt = "", hash] = hashed.split("|");
  const bytes = version === "1" ? bytesOf(salt) : null;
  if (bytes === null || bytes.length === 0) return false;
  const key = await crypto.subtle.importKey("raw", bytes, { name: "HMAC", hash: "SHA-1" }, false, ["sign"]);
  const signature = await crypto.subtle.sign("HMAC", key, new TextEncoder().encode(name));
  return new Uint8Array(signature).toBase64() === hash;
}

/** Returns null if the text is not base64. */
function bytesOf(base64: string): Uint8Array<ArrayBuffer> | null {
  try {
    return Uint8Array.fromBase64(base64);
  } catch {
    return null;
  }
}

/** An account on an SSH server, as a URL names it. */
export interface SftpAccount {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /** Null to log in with a key. */
  readonly password: string | null;
  /** Path of a private key, or null to use the keys in `~/.ssh` and in the SSH agent. */
  readonly keyPath: string | null;
  /** The server's public key or its fingerprint, or null to look it up in `known_hosts`. */
  readonly hostKey: string | null;
}

/** The files and environment variables in which to look for keys. */
interface SftpEnvironment {
  readonly os: string;
  readonly files: Pick<Files, "exists" | "open">;
  env(name: string): string | undefined;
}

const keyNames = ["id_ed25519", "id_ecdsa", "id_rsa"];

/** Collects the login's credentials, or throws. Rereads all files, so that a correction applies to the next connection. */
export async function sftpLogin(account: SftpAccount, { os, files, env }: SftpEnvironment): Promise<SftpLogin> {
  const { host, port, user, password, keyPath, hostKey } = account;
  const dir = `${homeOf(env) ?? ""}/.ssh`;
  const takesAll = password === null && keyPath === null;
  const usualPaths = takesAll ? keyNames.map((name) => `${dir}/${name}`) : [];
  const read = keyPath === null ? usualPaths.flatMap((path) => readKey(files, path) ?? []) : [givenKey(files, keyPath)];
  const keys = read.flatMap((key) => (key.ok ? [key.value] : []));
  const keyFaults = read.flatMap((key) => (key.ok ? [] : [key.error]));
  const agent = takesAll ? env("SSH_AUTH_SOCK") || null : null;
  if (password === null && read.length === 0 && agent === null)
    throw new SftpError("untrusted", `no way to log in on ${host}: no password, no key in ${dir}, and no agent`);
  const login = { host, port, user, password, keys, keyFaults, agent };
  const name = knownName(host, port);
  if (hostKey !== null) return { ...login, ...givenHostKey(name, hostKey) };
  // Any user of Windows could create /etc.
  const shared = os === "windows" ? [] : ["/etc/ssh/ssh_known_hosts"];
  const lists = [`${dir}/known_hosts`, ...shared].map((path) => readIfAllowed(files, path) ?? "");
  const known = await findHostKeys(lists.join("\n"), name);
  return {
    ...login,
    hostKeyTypes: known.map(({ type }) => type),
    checkHostKey: (key) => hostKeyError(name, key, known, `${dir}/known_hosts`),
  };
}

type KeyFile = Outcome<SftpLogin["keys"][number]>;

/** Throws if the file is unusable, even if there is also a password. */
function givenKey(files: SftpEnvironment["files"], path: string): KeyFile {
  const key = readKey(files, path) ?? failed(`open ${path}: no such file or directory`);
  if (!key.ok) throw new SftpError("untrusted", key.error);
  return key;
}

/** Returns null if there is no such file. */
function readKey(files: SftpEnvironment["files"], path: string): KeyFile | null {
  try {
    const text = readText(files, path);
    if (text === null) return null;
    return isEncrypted(text) ? failed(`the key ${path} has a passphrase: add it to an agent`) : done({ path, text });
  } catch (error) {
    return failed(`can't read the key ${path}: ${messageOf(error)}`);
  }
}

function readIfAllowed(files: SftpEnvironment["files"], path: string): string | null {
  try {
    return readLenientText(files, path);
  } catch {
    return null;
  }
}

/** An encrypted key in OpenSSH's format names its key derivation function. In PEM it has the word ENCRYPTED. */
const isEncrypted = (key: string): boolean => /ENCRYPTED|^b3BlbnNzaC1rZXktdjEA(?!AAAABG5vbmU)/m.test(key);

/**
 * Trusts the keys and fingerprints that the parameter `hostKey` has among its words, so it may be a line of a `.pub` file, of `known_hosts`
 * or of `ssh-keygen -l`. A URL's query turns each `+` of base64 into a space, so the words are searched for instead of being split off.
 */
function givenHostKey(name: string, text: string): Pick<SftpLogin, "hostKeyTypes" | "checkHostKey"> {
  if (/(?:[\da-f]{2}:){15}|@revoked/i.test(text))
    throw new SftpError(
      "untrusted",
      "hostKey must be a public key or its SHA256 fingerprint (ssh-keygen -lf FILE), not an MD5 fingerprint or a revoked key",
    );
  const wordsOf = (some: string): string => `+${some.replaceAll("=", "").replace(/[\s:]/g, "+")}+`;
  const words = wordsOf(text);
  return {
    hostKeyTypes: text.match(/\b(?:ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp\d+)\b/g),
    checkHostKey: ({ type, key, fingerprint }) =>
      [key, fingerprint.replace("SHA256:", "")].some((form) => words.includes(wordsOf(form)))
        ? null
        : `${name} has the host key ${fingerprint} (${type}), and not that of the URL`,
  };
}

/** Returns why a server can't be trusted, or null. `file` is where its key belongs. */
function hostKeyError(
  name: string,
  { type, key, fingerprint }: ReceivedHostKey,
  known: readonly HostKey[],
  file: string,
): string | null {
  const same = known.filter((one) => one.key === key);
  if (same.some(({ isRevoked }) => isRevoked)) return `the host key ${fingerprint} of ${name} is revoked`;
  if (same.length > 0) return null;
  const line = `${name} ${type} ${key}`;
  return known.length > 0
    ? `${name} has another host key than in ${file}, so it may be another server. If it was reinstalled, its line is: ${line}`
    : `the host key ${fingerprint} of ${name} is unknown. If it is the server's, add this line to ${file}: ${line}`;
}
