import type { Timers } from "../../core/ports/mod.ts";

// The slices of node:net and node:tls that connections use. Node, Bun and Deno all have them.

/** A connection between nodes. */
export interface StreamSocket {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  readonly writableLength: number;
  write(bytes: Uint8Array<ArrayBuffer>, written?: (error?: Error | null) => void): unknown;
  pause(): unknown;
  resume(): unknown;
  destroy(): unknown;
  on(event: "connect" | "secureConnect" | "end" | "close", listener: () => void): unknown;
  on(event: "data", listener: (bytes: Uint8Array<ArrayBuffer>) => void): unknown;
  on(event: "error", listener: (error: Error) => void): unknown;
}

/** A client's connection. */
export interface ClientSocket extends StreamSocket {
  readonly bytesRead: number;
  readonly bytesWritten: number;
  /** Node's own. `bytesWritten` counts a long body at once, and only this queue shrinks while the client reads it. */
  readonly _handle?: { readonly writeQueueSize?: number } | null;
  /** Whether the client has closed its sending side. It may still wait for an answer. */
  readonly readableEnded: boolean;
  readonly destroyed: boolean;
  /** Closes the socket after all written data was sent. */
  destroySoon(): void;
  /** Closes the sending side, after an optional text. */
  end(): unknown;
  end(text: string): unknown;
  once(event: "close", listener: () => void): unknown;
}

/** A connection of `node:net` or `node:tls`. */
export interface NetSocket extends ClientSocket {
  /** Puts received bytes back, so that they are received again. */
  unshift(bytes: Uint8Array<ArrayBuffer>): void;
  once(event: "data", listener: (bytes: Uint8Array<ArrayBuffer>) => void): unknown;
  once(event: "close", listener: () => void): unknown;
}

/** A connection of node:tls. */
export interface TlsSocket extends NetSocket {
  /** Whether the other side's certificate was requested and is valid. */
  readonly authorized: boolean;
  /** OpenSSL's code for an invalid certificate. */
  readonly authorizationError: unknown;
  /** The protocol of `ALPNProtocols` that both sides have chosen. */
  readonly alpnProtocol: string | false | null;
  /** The TCP connection below, on Node and Deno. */
  readonly _parent?: unknown;
  getPeerCertificate(): PeerCertificate;
}

/** The other side's certificate. Empty if there is none. */
export interface PeerCertificate {
  readonly subject?: { readonly CN?: string | string[] | undefined } | undefined;
  /** `DNS:localhost, IP Address:127.0.0.1` */
  readonly subjectaltname?: string | undefined;
}

/** A server of `node:net`. */
export interface NetServer {
  /** Connections above this number are closed at once. */
  maxConnections: number;
  listen(options: { host: string; port: number; backlog: number; reusePort: boolean }, opened: () => void): unknown;
  address(): { readonly port: number } | string | null;
  close(): unknown;
  on(event: "error", listener: (error: Error) => void): unknown;
}

/** A server of `node:tls`. */
export interface TlsServer extends NetServer {
  setSecureContext(keys: TlsKeys): void;
  on(event: "error", listener: (error: Error) => void): unknown;
  on(event: "connection", listener: (socket: NetSocket) => void): unknown;
  on(event: "tlsClientError", listener: (error: Error, socket: TlsSocket) => void): unknown;
  /** Serves a connection that another server has accepted. */
  emit(event: "connection", socket: NetSocket): unknown;
}

/** Options of a TLS context. Texts are PEM. */
export interface TlsKeys {
  cert?: string;
  key?: string;
  ca?: string[];
  minVersion: "TLSv1.2";
}

/** Parsed certificates, key and authorities. */
export interface SecureContext {
  context: unknown;
}

/** Options that check a server's certificate. */
export interface ServerCheck {
  /** The name that the client requests (SNI). Empty: none. */
  servername: string;
  rejectUnauthorized: boolean;
  checkServerIdentity: IdentityCheck;
}

/** Returns why the certificate is not the host's; undefined if it is. */
export type IdentityCheck = (host: string, certificate: PeerCertificate) => Error | undefined;

/** Options of every connection. Keep-alive packets detect machines that have vanished. */
export interface TcpOptions {
  noDelay: boolean;
  keepAlive: boolean;
  keepAliveInitialDelay: number;
}

/** The delay before the first keep-alive packet is Go's. */
export const tcpOptions: TcpOptions = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 15_000 };

/** The calls of `node:net` that make plain connections between nodes. */
export interface StreamCalls {
  createServer(options: TcpOptions, accept: (socket: StreamSocket) => void): NetServer;
  connect(options: TcpOptions & { host: string; port: number }): StreamSocket;
  /** Returns 4, 6, or 0 if the text is not an IP address. */
  isIP(text: string): number;
}

/** The calls of `node:net`. */
export interface NetCalls extends StreamCalls {
  createServer(options: TcpOptions, accept: (socket: NetSocket) => void): NetServer;
}

/** The calls of `node:tls`. */
export interface TlsCalls {
  createServer(
    options: TcpOptions &
      TlsKeys & {
        requestCert: boolean;
        rejectUnauthorized: boolean;
        handshakeTimeout: number;
        ALPNProtocols?: string[];
      },
    secured: (socket: TlsSocket) => void,
  ): TlsServer;
  connect(options: TcpOptions & ServerCheck & { host: string; port: number; secureContext: SecureContext }): TlsSocket;
  createSecureContext(keys: TlsKeys): SecureContext;
  checkServerIdentity(host: string, certificate: PeerCertificate): Error | undefined;
}

/** The slice of `node:crypto` that compares a certificate with a key. */
export interface KeyCalls<Key> {
  readonly X509Certificate: new (pem: string) => { checkPrivateKey(key: Key): boolean };
  createPrivateKey(pem: string): Key;
}

/** The calls of a runtime for connections between nodes. */
export interface PeerCalls<Net extends StreamCalls = StreamCalls> {
  readonly net: Net;
  readonly tls: TlsCalls;
  readonly timers: Timers;
  /** Resolves to the addresses of a name, IPv4 first. Rejects with the code `ENOTFOUND` if there are none. */
  lookup(name: string): Promise<readonly string[]>;
  /** Stops receiving; false: continues. */
  pause(socket: StreamSocket, on: boolean): void;
  /** Returns the system's authorities as PEM; undefined: the runtime's own. */
  systemAuthorities(side: "accepting" | "dialling"): string[] | undefined;
  /** Returns an error such as `tls: …` if certificate and key are invalid or do not match. Both are PEM. */
  pairFault(cert: string, key: string): string | null;
}

/** Returns a `pairFault` over `node:crypto`, with the messages of Go's `X509KeyPair`. */
export const pairFaultBy =
  <Key>({ X509Certificate, createPrivateKey }: KeyCalls<Key>): PeerCalls["pairFault"] =>
  (certPem, keyPem) => {
    const begin = "-----BEGIN ";
    if (!certPem.includes(begin)) return "tls: failed to find any PEM data in certificate input";
    if (!keyPem.includes(begin)) return "tls: failed to find any PEM data in key input";
    try {
      const cert = new X509Certificate(certPem);
      try {
        return cert.checkPrivateKey(createPrivateKey(keyPem)) ? null : "tls: private key does not match public key";
      } catch {
        return "tls: failed to parse private key";
      }
    } catch {
      return "x509: malformed certificate";
    }
  };
