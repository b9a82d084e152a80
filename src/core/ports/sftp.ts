/** Connections to SSH servers for the files there: SFTP, version 3. Their code is loaded with the first connection. */
export interface Sftp {
  /** Rejects with `SftpError`. */
  connect(login: SftpLogin): Promise<SftpSession>;
}

export interface SftpLogin {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /** Null: none. */
  readonly password: string | null;
  /** Files that should hold a private key, in OpenSSH's format or PEM. They are tried in this order. */
  readonly keys: readonly { readonly path: string; readonly text: string }[];
  /** Why other key files can't be used. A login that fails reports these. */
  readonly keyFaults: readonly string[];
  /** Path of an agent's socket, which has more keys. Null: none. */
  readonly agent: string | null;
  /** Types of host keys that the server should prefer, such as `ssh-ed25519`. Null if the type is unknown, so that each must be tried. */
  readonly hostKeyTypes: readonly string[] | null;
  /** Returns null if the key is the server's. Otherwise the connection fails with this message. */
  checkHostKey(key: ReceivedHostKey): string | null;
}

/** A server's public key. */
export interface ReceivedHostKey {
  /** `ssh-ed25519` */
  readonly type: string;
  /** In base64, as in the file `known_hosts`. */
  readonly key: string;
  /** `SHA256:…` */
  readonly fingerprint: string;
}

/**
 * A connection. Each method is one request to the server, or a few, and rejects with `SftpError`. Too many requests at a time
 * wait for each other. A connection ends after a minute of silence. It does not keep the process running while no request is
 * open. Relative paths begin in the user's home directory.
 */
export interface SftpSession {
  /** False after the connection has ended. */
  readonly isOpen: boolean;
  /** `create` also creates a missing file, only for the user. The last two also write. */
  open(path: string, mode: "read" | "write" | "create"): Promise<SftpFile>;
  /** Resolves to null if there is no such file. */
  describe(path: string): Promise<SftpEntry | null>;
  /** Resolves to the entries of a directory, in any order. Empty if it is missing. */
  list(dir: string): Promise<readonly SftpEntry[]>;
  makeDir(path: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Gives a file a second name. Fails if that name is taken. */
  link(from: string, to: string): Promise<void>;
  /** Renames a file. Servers differ in what they do if the name is taken; most fail. */
  rename(from: string, to: string): Promise<void>;
  /** Renames a file, and replaces one that has the name. */
  replace(from: string, to: string): Promise<void>;
  close(): void;
}

export interface SftpFile {
  /** Reads bytes at `position` and resolves to their number. It is below `into.length` only at the end of the file. */
  readAt(into: Uint8Array<ArrayBuffer>, position: number): Promise<number>;
  writeAt(from: Uint8Array<ArrayBuffer>, position: number): Promise<void>;
  /** Sets the time of the last change. Servers keep whole seconds. */
  setModified(timeMs: number): Promise<void>;
  /** Syncs the file to the server's disk, if the server can do that (`fsync@openssh.com`). */
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface SftpEntry {
  readonly name: string;
  readonly isDir: boolean;
  readonly sizeBytes: number;
  readonly modifiedMs: number;
}

export type SftpFault =
  /** There is no such file or directory. */
  | "missing"
  /** The server doesn't know the request. */
  | "unsupported"
  /** The server refuses the request for another reason. */
  | "failed"
  /** The server refuses connections for now, or the connection has ended. A request may have been carried out. */
  | "disconnected"
  /** One side doesn't accept the other's key or password. */
  | "untrusted";

/** A failed request or connection. The message is for the operator. */
export class SftpError extends Error {
  override readonly name = "SftpError";
  readonly code: SftpFault;
  constructor(code: SftpFault, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.code = code;
  }
}
