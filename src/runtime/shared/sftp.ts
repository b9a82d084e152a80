import { Buffer } from "node:buffer";
import { createHash, createPrivateKey } from "node:crypto";
import { connect, type Socket } from "node:net";
import ssh2 from "ssh2";
import { type SftpEntry, SftpError, type SftpFile, type SftpLogin, type SftpSession } from "../../core/ports/mod.ts";
import { addressText, codeOf, dialMessage, lookupMessage, plainText } from "./network-errors.ts";

type Callback<T> = (error: Error | null | undefined, result: T) => void;

/** The timeout for connecting and logging in. */
const loginMsMax = 20_000;
/** A connection is closed after this long without traffic, because it is idle or the server is gone. */
const silenceMsMax = 60_000;
/** Every server accepts packets of this size. */
const packetBytes = 31 * 1024;
/** The limit for requests in flight. With full packets, that is 2 MB. */
const requestsMax = 64;
const privateFile = 0o600;
/** The signature algorithms for each type of host key. */
const hostKeyAlgorithms: Readonly<Record<string, ssh2.ServerHostKeyAlgorithm[]>> = {
  "ssh-ed25519": ["ssh-ed25519"],
  "ecdsa-sha2-nistp256": ["ecdsa-sha2-nistp256"],
  "ecdsa-sha2-nistp384": ["ecdsa-sha2-nistp384"],
  "ecdsa-sha2-nistp521": ["ecdsa-sha2-nistp521"],
  "ssh-rsa": ["rsa-sha2-512", "rsa-sha2-256"],
};
const flags = { read: 1, write: 2, create: 2 | 8 } as const;

/** The type of host key that was last trusted, by address. Servers penalize connections that end before the login. */
const trustedTypes = new Map<string, string>();

/** A server shows one host key on each connection. If the expected type is unknown, this reconnects until the server has no other to show. */
export async function connectSftp(given: SftpLogin): Promise<SftpSession> {
  const address = addressText(given.host, given.port);
  const login = withUsableKeys(given);
  const types = login.hostKeyTypes ?? [trustedTypes.get(address) ?? "", ...Object.keys(hostKeyAlgorithms)];
  const refusedTypes = new Set<string>();
  for (;;) {
    const refusedBefore = refusedTypes.size;
    const checkHostKey: SftpLogin["checkHostKey"] = (key) => {
      const refusal = login.checkHostKey(key);
      if (refusal === null) trustedTypes.set(address, key.type);
      else if (types.includes(key.type)) refusedTypes.add(key.type);
      return refusal;
    };
    try {
      return await connectOnce({ ...login, checkHostKey }, new Set(types).difference(refusedTypes));
    } catch (error) {
      if (login.hostKeyTypes !== null || refusedTypes.size === refusedBefore) throw error;
    }
  }
}

/** ssh2 would silently skip a key that it can't parse. Throws if that leaves no way to log in. */
function withUsableKeys(login: SftpLogin): SftpLogin {
  const keys: SftpLogin["keys"][number][] = [];
  const keyFaults = [...login.keyFaults];
  for (const { path, text: stored } of login.keys) {
    const text = withoutPkcs8(stored);
    const key = ssh2.utils.parseKey(text);
    if ("isPrivateKey" in key && key.isPrivateKey()) keys.push({ path, text });
    else
      keyFaults.push(
        `can't read the key ${path}: expected a private key in OpenSSH's format, or an RSA or ECDSA key in PEM, found ${"isPrivateKey" in key ? "a public key" : "something else"}`,
      );
  }
  if (keys.length === 0 && login.password === null && login.agent === null)
    throw new SftpError("untrusted", keyFaults.join("; "));
  return { ...login, keys, keyFaults };
}

/** Converts an RSA or ECDSA key to the older PEM format that ssh2 knows. Returns any other text unchanged. */
function withoutPkcs8(text: string): string {
  try {
    const key = createPrivateKey(text);
    return String(key.export({ type: key.asymmetricKeyType === "rsa" ? "pkcs1" : "sec1", format: "pem" }));
  } catch {
    return text;
  }
}

function connectOnce(login: SftpLogin, preferredTypes: ReadonlySet<string>): Promise<SftpSession> {
  const { host, port } = login;
  const socket = connect({ host, port, timeout: silenceMsMax });
  socket.setNoDelay();
  socket.on("timeout", () => socket.destroy());
  const client = new ssh2.Client();
  return new Promise((resolve, reject) => {
    /** The message from `checkHostKey`, which is more helpful than ssh2's own. */
    let refusal: string | null = null;
    let session: Session | null = null;
    const fail = (error: SftpError): void => {
      reject(error);
      session?.end();
      socket.destroy();
    };
    client.on("error", (error) => {
      // If the SSH agent fails, other keys may still work.
      if (levelOf(error) !== "agent")
        fail(refusal === null ? loginError(login, error) : new SftpError("untrusted", refusal));
    });
    const closed = (): void => fail(new SftpError("disconnected", `${addressText(host, port)} closed the connection`));
    client.on("close", closed);
    client.on("ready", () =>
      client.sftp((error, files) => {
        if (error !== undefined) return fail(new SftpError("failed", `no SFTP on ${host}: ${error.message}`));
        files.on("close", closed);
        session = new Session(files, socket);
        resolve(session);
      }),
    );
    // Returns its verdict, because with a callback ssh2 can miss the server's next message.
    const isTrusted = (key: Buffer): boolean => {
      refusal = login.checkHostKey({
        type: key.toString("latin1", 4, 4 + (key[3] ?? 0)),
        key: key.toString("base64"),
        fingerprint: `SHA256:${createHash("sha256").update(key).digest("base64").replace(/=+$/, "")}`,
      });
      return refusal === null;
    };
    const preferred = [...preferredTypes].flatMap((type) => hostKeyAlgorithms[type] ?? []);
    client.connect({
      sock: socket,
      username: login.user,
      readyTimeout: loginMsMax,
      algorithms: { serverHostKey: { remove: preferred, prepend: preferred, append: [] } },
      authHandler: methodsOf(login),
      hostVerifier: isTrusted,
    });
  });
}

function methodsOf({ user: username, password, keys, agent }: SftpLogin): ssh2.AnyAuthMethod[] {
  const methods: ssh2.AnyAuthMethod[] = keys.map(({ text }) => ({ type: "publickey", username, key: text }));
  if (agent !== null) methods.push({ type: "agent", username, agent });
  if (password === null) return methods;
  // Some servers ask for the password only through keyboard-interactive authentication.
  const prompt: ssh2.KeyboardInteractiveAuthMethod["prompt"] = (_name, _text, _language, questions, reply) =>
    reply(questions.map(() => password));
  return [...methods, { type: "password", username, password }, { type: "keyboard-interactive", username, prompt }];
}

const levelOf = (error: Error): unknown => ("level" in error ? error.level : undefined);

function loginError({ host, port, user, keyFaults }: SftpLogin, error: Error): SftpError {
  const address = addressText(host, port);
  switch (levelOf(error)) {
    case "client-authentication":
      return new SftpError("untrusted", [`${address} refuses the login of ${user}`, ...keyFaults].join("; "), {
        cause: error,
      });
    case "client-socket": {
      const isLookup = /^ENOTFOUND$|^EAI_/.test(codeOf(error));
      const text = isLookup ? `dial tcp: ${lookupMessage(host, error)}` : dialMessage(address, error);
      return new SftpError("disconnected", text, { cause: error });
    }
    case "handshake":
      return new SftpError("untrusted", `${address}: ${plainText(error)}`, { cause: error });
    default:
      return new SftpError("disconnected", `${address}: ${plainText(error)}`, { cause: error });
  }
}

const lost = (): SftpError => new SftpError("disconnected", "the SSH server closed the connection");

interface Request {
  start(): void;
  fail(error: SftpError): void;
}

class Session implements SftpSession {
  readonly #files: ssh2.SFTPWrapper;
  readonly #socket: Socket;
  readonly #active = new Set<Request>();
  readonly #waiting: Request[] = [];
  isOpen = true;

  constructor(files: ssh2.SFTPWrapper, socket: Socket) {
    this.#files = files;
    this.#socket = socket;
    socket.unref();
  }

  /** Fails all requests once the connection has ended. */
  end(): void {
    this.isOpen = false;
    for (const request of [...this.#active, ...this.#waiting.splice(0)]) request.fail(lost());
    this.#active.clear();
  }

  close(): void {
    this.end();
    this.#socket.destroy();
  }

  async open(path: string, mode: "read" | "write" | "create"): Promise<SftpFile> {
    const handle = await this.#request<Buffer>((done) => this.#files.open(path, flags[mode], privateFile, done));
    return {
      readAt: (into, position) => this.#read(handle, into, position),
      writeAt: (from, position) => this.#write(handle, from, position),
      setModified: (timeMs) => {
        const seconds = Math.floor(timeMs / 1000);
        return this.#command((done) => this.#files.futimes(handle, seconds, seconds, done));
      },
      sync: () =>
        this.#command((done) => this.#files.ext_openssh_fsync(handle, done)).catch((error: unknown) => {
          if (!(error instanceof SftpError && error.code === "unsupported")) throw error;
        }),
      close: () => this.#command((done) => this.#files.close(handle, done)),
    };
  }

  async describe(path: string): Promise<SftpEntry | null> {
    const attributes = await this.#request<ssh2.Stats>((done) => this.#files.stat(path, done)).catch(nullIfMissing);
    return attributes === null ? null : entryOf(path.slice(path.lastIndexOf("/") + 1), attributes);
  }

  async list(directory: string): Promise<readonly SftpEntry[]> {
    const names = this.#request<ssh2.FileEntryWithStats[]>((done) => this.#files.readdir(directory, done));
    return (await names.catch(nullIfMissing))?.map(({ filename, attrs }) => entryOf(filename, attrs)) ?? [];
  }

  makeDir(path: string): Promise<void> {
    return this.#command((done) => this.#files.mkdir(path, done));
  }

  remove(path: string): Promise<void> {
    return this.#command((done) => this.#files.unlink(path, done));
  }

  link(from: string, to: string): Promise<void> {
    return this.#command((done) => this.#files.ext_openssh_hardlink(from, to, done));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#command((done) => this.#files.rename(from, to, done));
  }

  replace(from: string, to: string): Promise<void> {
    return this.#command((done) => this.#files.ext_openssh_rename(from, to, done));
  }

  /** Reads packets in parallel. A server may send less than a packet before the end of the file. */
  async #read(handle: Buffer, into: Uint8Array<ArrayBuffer>, position: number): Promise<number> {
    const buffer = bufferOf(into);
    const readPacket = async (from: number): Promise<number> => {
      const end = Math.min(from + packetBytes, buffer.length);
      for (let at = from; at < end;) {
        const count = await this.#request<number>((done) =>
          this.#files.read(handle, buffer, at, end - at, position + at, done),
        );
        if (count === 0) return at;
        at += count;
      }
      return end;
    };
    const ends = await Promise.all(packetsOf(buffer).map(readPacket));
    // The first packet that is not full ends the file.
    const last = ends.findIndex((end, packet) => end < Math.min((packet + 1) * packetBytes, buffer.length));
    return ends.at(last) ?? 0;
  }

  async #write(handle: Buffer, from: Uint8Array<ArrayBuffer>, position: number): Promise<void> {
    const buffer = bufferOf(from);
    const writePacket = (at: number): Promise<void> => {
      const length = Math.min(packetBytes, buffer.length - at);
      return this.#command((done) => this.#files.write(handle, buffer, at, length, position + at, done));
    };
    await Promise.all(packetsOf(buffer).map(writePacket));
  }

  #command(send: (done: (error?: Error | null) => void) => void): Promise<void> {
    return this.#request((done) => send((error) => done(error, undefined)));
  }

  /** Sends a request as soon as fewer than `requestsMax` are in flight. */
  #request<T>(send: (done: Callback<T>) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      if (!this.isOpen) return reject(lost());
      const request: Request = {
        start: () => {
          try {
            send((error, result) => {
              if (error) reject(statusError(error));
              else resolve(result);
              this.#ended(request);
            });
          } catch (error) {
            // ssh2 throws if the server lacks an extension.
            reject(new SftpError("unsupported", plainText(error), { cause: error }));
            this.#ended(request);
          }
        },
        fail: reject,
      };
      this.#waiting.push(request);
      this.#startNext();
    });
  }

  #startNext(): void {
    if (this.#active.size >= requestsMax) return;
    const request = this.#waiting.shift();
    if (request === undefined) return;
    if (this.#active.size === 0) this.#socket.ref();
    this.#active.add(request);
    request.start();
  }

  #ended(request: Request): void {
    this.#active.delete(request);
    this.#startNext();
    if (this.#active.size === 0 && this.isOpen) this.#socket.unref();
  }
}

/** ssh2 accepts no other kind of array. */
const bufferOf = ({ buffer, byteOffset, length }: Uint8Array): Buffer => Buffer.from(buffer, byteOffset, length);

/** Returns the offset of each packet. */
const packetsOf = ({ length }: Uint8Array): readonly number[] =>
  Array.from({ length: Math.ceil(length / packetBytes) }, (_, packet) => packet * packetBytes);

const entryOf = (name: string, attributes: ssh2.Stats): SftpEntry => ({
  name,
  isDir: attributes.isDirectory(),
  sizeBytes: attributes.size,
  modifiedMs: attributes.mtime * 1000,
});

function nullIfMissing(error: unknown): null {
  if (error instanceof SftpError && error.code === "missing") return null;
  throw error;
}

/** Converts an SFTP status: 2 is "no such file" and 8 "unsupported". An error without a status means that no reply came. */
function statusError(error: Error): SftpError {
  const code = "code" in error ? error.code : undefined;
  if (typeof code !== "number") return lost();
  const kind = code === 2 ? "missing" : code === 8 ? "unsupported" : "failed";
  return new SftpError(kind, plainText(error), { cause: error });
}
