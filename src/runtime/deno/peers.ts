import type { Server } from "node:net";
import process from "node:process";
import type { Peers } from "../../core/ports/mod.ts";
import { type NetCalls, NetPeers, type PeerCalls, type TlsCalls, tcpOptions } from "../shared/mod.ts";
import { timers } from "./clock.ts";
import { hasNodeServers, pairFault, tooOld } from "./old-deno.ts";

/** The TCP connection below a TLS connection. */
interface NativeHandle {
  readStart(): void;
  readStop(): void;
}

/** Deno's servers ignore the option `keepAlive` for the connections that they accept. */
function probing<S extends Server>(server: S): S {
  server.on("connection", (socket) => socket.setKeepAlive(true, tcpOptions.keepAliveInitialDelay));
  return server;
}

let net: NetCalls | null = null;
let tls: TlsCalls | null = null;

function loadNet(): NetCalls {
  const calls = process.getBuiltinModule("node:net");
  return { ...calls, createServer: (options, accept) => probing(calls.createServer(options, accept)) };
}

function loadTls(): TlsCalls {
  const calls = process.getBuiltinModule("node:tls");
  const createServer: TlsCalls["createServer"] = (options, secured) => {
    if (!hasNodeServers()) throw tooOld("-node-cert");
    return probing(calls.createServer(options, secured));
  };
  return { ...calls, createServer };
}

/** Loads Node's modules with the first use, since a database in a user's program may have no connections. */
export const peerCalls: PeerCalls<NetCalls> = {
  get net() {
    net ??= loadNet();
    return net;
  },
  get tls() {
    tls ??= loadTls();
    return tls;
  },
  timers,
  async lookup(name) {
    const { lookup } = process.getBuiltinModule("node:dns/promises");
    return (await lookup(name, { all: true, order: "ipv4first" })).map(({ address }) => address);
  },
  pause(socket, on) {
    if (on) socket.pause();
    else socket.resume();
    holdBack(socket, on);
  },
  // Deno's server would send the names of all authorities to each client, which are too many for its client. Without a
  // list, it uses those of DENO_TLS_CA_STORE.
  systemAuthorities: (side) =>
    side === "dialling" ? process.getBuiltinModule("node:tls").getCACertificates("system") : undefined,
  pairFault,
};

export const peers: Peers = new NetPeers(peerCalls);

/**
 * Stops or continues the TCP connection below a TLS connection. A paused TLS connection would receive without limit.
 */
export function holdBack(socket: object, on: boolean): void {
  const handle = "_handle" in socket ? socket._handle : null;
  if (!(handle instanceof Object && "_nativeTcpHandle" in handle)) return;
  const native = handle._nativeTcpHandle as NativeHandle | null;
  if (on) native?.readStop();
  else native?.readStart();
}
