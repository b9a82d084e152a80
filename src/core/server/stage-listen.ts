import type { App } from "../api/routes/mod.ts";
import { AssertionError, done, messageOf, type Outcome } from "../base/mod.ts";
import type { HttpServer } from "../ports/mod.ts";
import type { HttpApiOptions } from "./http-api.ts";
import type { Listening, NodeBase, Prepared } from "./node-stages.ts";

/** Opens the ports for peers and clients. Both are told "not open" until the host has opened. */
export async function listen(base: NodeBase, prepared: Prepared): Promise<Outcome<Listening>> {
  const { config, closedPorts } = base;
  if (!closedPorts.includes("raft") && config.hub === null) {
    const { listenToPeers } = await import("./network.ts");
    const { process: system } = base.ports;
    const peers = await listenToPeers(prepared.network, config, system.os);
    if (!peers.ok) return peers;
  }
  const api = apiOptions(base, prepared);
  let app: Promise<App> | undefined;
  const httpApp = (): Promise<App> => {
    app ??= loadApp(base, api);
    return app;
  };
  if (closedPorts.includes("http")) return done({ clients: null, closeClients: () => Promise.resolve(), httpApp });
  // Loaded lazily, because an embedded database needs no HTTP.
  const { listenToClients } = await import("./http-api.ts");
  const clients = await listenToClients(api, await httpApp());
  if (!clients.ok) return clients;
  return done({ clients: clients.value, closeClients: closerOf(clients.value.server), httpApp });
}

function closerOf(server: HttpServer): Listening["closeClients"] {
  let isClosed = false;
  return async (times) => {
    if (isClosed) return;
    await server.close(times);
    isClosed = true;
  };
}

function apiOptions(base: NodeBase, { credentials, keys }: Prepared): HttpApiOptions {
  const { ports, config, log, service, monitoring, life, stages } = base;
  return {
    ports,
    config,
    log,
    service: base.served,
    credentials,
    keys,
    monitoring,
    host: () => service.openHost,
    failed: (error) => {
      // A failed assertion may mean corrupt data, so it stops the node.
      if (error instanceof AssertionError) life.fail({ type: "internal", message: error.stack ?? error.message });
      else log.log("http", `request failed: ${messageOf(error)}`);
    },
    acceptGuest: (socket) => {
      const guests = stages.built?.guests ?? null;
      if (guests !== null) return guests.accept(socket);
      socket.close();
      return { received: () => undefined, drained: () => undefined, closed: () => undefined };
    },
  };
}

async function loadApp({ missingKey }: NodeBase, api: HttpApiOptions): Promise<App> {
  const { createHttpApi } = await import("./http-api.ts");
  const { error } = missingKey;
  const app = createHttpApi(api);
  return error === null ? app : Object.assign(app, { fetch: () => new Response(`${error}\n`, { status: 403 }) });
}
