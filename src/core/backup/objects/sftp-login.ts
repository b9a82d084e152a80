import { homeOf } from "../../base/mod.ts";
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
  const keys = takesAll ? keyNames.flatMap((name) => readKey(files, `${dir}/${name}`) ?? []) : [];
  if (keyPath !== null) keys.push(readGivenKey(files, keyPath));
  const agent = takesAll ? env("SSH_AUTH_SOCK") || null : null;
  if (password === null && keys.length === 0 && agent === null)
    throw new SftpError(
      "untrusted",
      `no way to log in on ${host}: no password, no key without a passphrase in ${dir}, and no agent`,
    );
  const name = knownName(host, port);
  // Any user of Windows could create /etc.
  const shared = os === "windows" ? [] : ["/etc/ssh/ssh_known_hosts"];
  const lists = [`${dir}/known_hosts`, ...shared].map((path) => readIfAllowed(files, path) ?? "");
  const known = hostKey === null ? await findHostKeys(lists.join("\n"), name) : [givenHostKey(hostKey)];
  return {
    host,
    port,
    user,
    password,
    keys,
    agent,
    hostKeyTypes: known.map(({ type }) => type),
    checkHostKey: (key) => hostKeyError(name, key, known, hostKey === null ? `${dir}/known_hosts` : null),
  };
}

function readGivenKey(files: SftpEnvironment["files"], path: string): string {
  const text = readText(files, path);
  if (text === null) throw new SftpError("untrusted", `open ${path}: no such file or directory`);
  if (isEncrypted(text)) throw new SftpError("untrusted", `the key ${path} has a passphrase: add it to an agent`);
  return text;
}

/** Returns null if there is no usable key. */
function readKey(files: SftpEnvironment["files"], path: string): string | null {
  const text = readIfAllowed(files, path);
  return text === null || isEncrypted(text) ? null : text;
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

/** Parses the parameter `hostKey`: `SHA256:…`, `ssh-ed25519 AAAA…` or `AAAA…`. In a URL's query, `+` has become a space. */
function givenHostKey(text: string): HostKey {
  const [, type = "", key = ""] = /^(?:((?:ssh|ecdsa)-\S+) )?(.*)$/.exec(text.trim()) ?? [];
  return { type, key: key.replaceAll(" ", "+").replace(/^(SHA256:.*?)=+$/, "$1"), isRevoked: false };
}

/** Returns why a server can't be trusted, or null. `file` is the file that lacks its key, or null if the URL gave the key. */
function hostKeyError(
  name: string,
  { type, key, fingerprint }: ReceivedHostKey,
  known: readonly HostKey[],
  file: string | null,
): string | null {
  const same = known.filter((one) => one.key === key || one.key === fingerprint);
  if (same.some(({ isRevoked }) => isRevoked)) return `the host key ${fingerprint} of ${name} is revoked`;
  if (same.length > 0) return null;
  if (file === null) return `${name} has the host key ${fingerprint} (${type}), and not that of the URL`;
  const line = `${name} ${type} ${key}`;
  return known.length > 0
    ? `${name} has another host key than in ${file}, so it may be another server. If it was reinstalled, its line is: ${line}`
    : `the host key ${fingerprint} of ${name} is unknown. If it is the server's, add this line to ${file}: ${line}`;
}
