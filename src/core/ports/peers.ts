/** TLS settings for accepted connections. Certificates and keys are PEM. */
export interface ServerTls {
  readonly cert: string;
  readonly key: string;
  /** Authorities that the other side's certificate is checked against; null: the system's. */
  readonly authorities: string | null;
  /** Whether clients need a valid certificate. */
  readonly verifiesClients: boolean;
  /** The common name that a client's certificate must have; null: any. */
  readonly commonName: string | null;
}

/** TLS settings for outgoing connections. Certificates and keys are PEM. */
export interface ClientTls {
  /** The certificate that a server may ask for, and its key; null: none. */
  readonly cert: string | null;
  readonly key: string | null;
  /** The authorities that a server's certificate is checked against; null: the system's. */
  readonly authorities: string | null;
  /** Authorities to trust besides the system's. Has no effect together with `authorities`. */
  readonly extraAuthorities?: string;
  /** The server's certificate is not checked at all. */
  readonly trustsAnyServer: boolean;
  /** The name expected in the certificate; null: the host that was dialled. */
  readonly serverName: string | null;
}

/** TLS settings for connections between nodes, in both directions. */
export interface PeerTls extends ServerTls, ClientTls {
  readonly cert: string;
  readonly key: string;
}

/** The certificate that the other side has presented in a TLS handshake. */
export interface PeerCertificate {
  /** PEM. The handshake has proved that the other side holds the private key. */
  readonly publicKey: string;
  /** Returns whether one of these authorities, in PEM, has signed it directly. */
  isSignedBy(authorities: string): boolean;
}

/** One end of a connection between nodes. Bytes arrive in order. */
export interface PeerSocket {
  /** `127.0.0.1:4002`. For a dialled connection, the host as given. */
  readonly remoteAddress: string;
  /** Bytes that were passed to `send` and that the system has not accepted yet. */
  readonly unsentBytes: number;
  /** True once a dial has completed its TLS handshake. */
  readonly isSecured?: boolean;
  /** Returns null unless the connection is open and the other side has a certificate. Absent if the port has no TLS. */
  certificate?(): PeerCertificate | null;
  /** Sends bytes, which belong to the socket from then on. Does nothing after the connection has ended. */
  send(bytes: Uint8Array<ArrayBuffer>): void;
  /** Pauses or resumes receiving. Bytes already in transit may still be delivered. */
  pause(on: boolean): void;
  /** Closes the connection at once. Unsent bytes may be lost. `closed` follows, unless it was already called. */
  close(): void;
}

/** Why a dial has reached nobody. `no-listener`: "connection refused". `unreached`: anything else, such as a timeout or an unknown host. */
export type DialFault = "no-listener" | "unreached";

/** Events of a connection. `closed` is the last. */
export interface PeerSocketEvents {
  /**
   * The bytes belong to the receiver. A guest's connection passes none, about once a second, while data is arriving that can't be
   * delivered yet, because its WebSocket message or TLS record is incomplete.
   */
  received(bytes: Uint8Array<ArrayBuffer>): void;
  /** `unsentBytes` is 0 again. */
  drained(): void;
  /** Called once. `reason` is null if the other side closed the connection or `close` was called. */
  closed(reason: string | null, fault?: DialFault): void;
}

/** The node to connect to. */
export interface PeerDialOptions {
  readonly host: string;
  readonly port: number;
  readonly timeoutMs: number;
  readonly tls: PeerTls | null;
}

/** The address to listen on. `listenOn` says what `host` means. */
export interface PeerListenOptions {
  readonly host: string;
  readonly port: number;
  readonly tls: PeerTls | null;
}

export interface PeerListener {
  readonly port: number;
  /**
   * Uses renewed certificates for new connections. Throws if certificate and key do not match, and changes nothing
   * then.
   */
  renewTls(tls: PeerTls): void;
  /** Stops accepting connections. Open ones stay open. */
  close(): void;
}

/** TCP and TLS connections to other nodes, with `TCP_NODELAY`. */
export interface Peers {
  /**
   * Resolves once the port is open. Rejects with a `listen tcp …` error. `accept` is called for each connection after
   * its TLS handshake and returns the receiver of its events. If the handshake fails, `refused` gets the reason.
   */
  listen(
    options: PeerListenOptions,
    accept: (socket: PeerSocket) => PeerSocketEvents,
    refused: (remoteAddress: string, reason: string) => void,
  ): Promise<PeerListener>;
  /**
   * Connects to a node. `opened` is called after the TLS handshake. If that fails, `closed` is called instead, with a
   * reason such as `dial tcp 127.0.0.1:4002: connect: connection refused`.
   */
  dial(options: PeerDialOptions, events: PeerSocketEvents & { opened(): void }): PeerSocket;
  /** Resolves to the addresses of a host. Rejects with `lookup HOST: no such host`. */
  resolve(host: string): Promise<readonly string[]>;
}

/** The subprotocol of the WebSocket between a guest and its hub. Its binary messages form one stream of bytes. */
export const guestSubprotocol = "quolite-replica";
/** A longer message ends the connection. */
export const guestMessageBytesMax = 64 * 1024;
/**
 * The size of the messages that are sent. Some proxies notice only whole messages, so one must cross a thin link
 * before they give up. With smaller ones, a hub would read more slowly, because it charges a guest for each.
 */
export const guestMessageBytes = 8 * 1024;

export interface HubDialOptions {
  /** `ws://…`, or `wss://…`, for which `HTTPS_PROXY` and `NO_PROXY` apply. */
  readonly url: string;
  /** The authorities that the hub's certificate is checked against, in PEM; null: the system's. */
  readonly authorities: string | null;
  /** The dial fails after this long without a byte from the other end. */
  readonly timeoutMs: number;
}

/** Connects a guest to its hub, like `Peers.dial`. Events are never called synchronously. */
export type DialHub = (options: HubDialOptions, events: PeerSocketEvents & { opened(): void }) => PeerSocket;

/**
 * Takes a guest's connection, and returns the receiver of its events. Behind a proxy, `remoteAddress` is `CLIENT via PROXY`, where the
 * first part is only a claim. The socket has no timeout, so the receiver must close it if the guest is silent.
 */
export type AcceptGuest = (socket: PeerSocket) => PeerSocketEvents;
