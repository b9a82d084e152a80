import { openClusterKeys, openCredentials } from "../auth/mod.ts";
import { createHasher, done, failed, type Hasher, type Outcome } from "../base/mod.ts";
import { createJoinAddresses } from "../cluster/discovery/mod.ts";
import { apiUrlOf } from "../cluster/host/mod.ts";
import { type HubConfig, readNamedFile } from "../config/mod.ts";
import { HubCredentials, HubFollower, HubNetwork } from "../edge/device/mod.ts";
import { type Network, NoNetwork } from "../peers/transport/mod.ts";
import type { QueryLogSettings } from "../sql/statistics/mod.ts";
import { isMarkedSecured } from "./missing-key.ts";
import type { NodeBase, PeerAccess, Prepared } from "./node-stages.ts";
import { exposureOf, type PeerSecurity, securePeers } from "./peer-security.ts";
import { openNodeOf } from "./stage-create.ts";
import { CatalogueFacts } from "./tokens/mod.ts";

/** Reads and checks what the configuration names: keys, certificates, users, and plans for backups. It opens no port. */
export async function prepare(base: NodeBase): Promise<Outcome<Prepared>> {
  const { ports, config, log, stages } = base;
  const { process: system } = ports;
  const wasm = system.loadWasm();
  // An error is reported where the module is used.
  wasm.catch(() => undefined);
  for (const notice of config.notices) base.say(notice);
  const profiled = await base.profiles.start();
  if (!profiled.ok) return profiled;
  const backups = await base.backups.load(config);
  if (!backups.ok) return backups;
  const webhook = await base.webhook.load(config);
  if (!webhook.ok) return webhook;
  const queryLog = await loadQueryLog(base);
  if (!queryLog.ok) return failed(`failed to create query-log config: ${queryLog.error}`);
  const hasher = await createHasher();
  const peers = await (config.hub === null ? prepareMember(base, hasher) : prepareGuest(base, config.hub, hasher));
  if (!peers.ok) return peers;
  const databases = new CatalogueFacts(() => openNodeOf(stages));
  const credentials = await openCredentials(ports, config, log, databases, peers.value.keys, (...use) =>
    stages.built?.services.requests.statementLog.refusedToken(...use),
  );
  if (!credentials.ok) return credentials;
  const own = { id: config.nodeId, api_addr: apiUrlOf(config), addr: config.raftAdvertised.text };
  const joinAddresses = await createJoinAddresses(config, own, { ...ports, log });
  if (!joinAddresses.ok) return joinAddresses;
  return done({
    ...peers.value,
    wasm,
    hasher,
    credentials: credentials.value,
    joinAddresses: joinAddresses.value,
    queryLog: queryLog.value,
  });
}

async function loadQueryLog({ config, ports, say }: NodeBase): Promise<Outcome<QueryLogSettings | undefined>> {
  if (config.queryLog === null) return done(undefined);
  if (config.queryLog === "stderr") return done({ durationMsMin: 0, showsValues: true });
  const text = readNamedFile(ports.files, config.queryLog);
  if (!text.ok) return failed(`expected stderr or a configuration file: ${text.error}`);
  const { parseQueryLogFile } = await import("./query-log-file.ts");
  return parseQueryLogFile(text.value, (key) => say(`unknown member ${JSON.stringify(key)} of -query-log is ignored`));
}

async function prepareMember(base: NodeBase, hasher: Hasher): Promise<Outcome<PeerAccess>> {
  const { ports, config, log, missingKey } = base;
  const openedKeys = await openClusterKeys(ports, config, log);
  if (!openedKeys.ok) return openedKeys;
  const keys = openedKeys.value;
  if (keys === null && isMarkedSecured(ports.files, config)) missingKey.found();
  if (missingKey.fatalError !== null) return failed(missingKey.fatalError);
  const { process: system } = ports;
  const exposure = keys === null ? exposureOf(config, system.program, base.closedPorts) : null;
  if (exposure?.type === "refused") return failed(exposure.message);
  if (exposure?.type === "allowed") base.say(exposure.message);
  const security = await securePeers(ports, config, keys, log);
  if (!security.ok) return security;
  return done({ network: await memberNetwork(base, hasher, security.value), keys, followHub: null });
}

async function memberNetwork(base: NodeBase, hasher: Hasher, security: PeerSecurity): Promise<Network> {
  const { ports, config, log, stages } = base;
  // An in-memory database never has peers.
  if (base.threads === "callerThread") return new NoNetwork();
  const { createNetwork } = await import("./network.ts");
  const network = createNetwork(ports, config, hasher, security, {
    identity: () => stages.opened?.identity ?? null,
    clusterId: () => stages.built?.host.clusterId ?? null,
    events: {
      raft: (message, batch) => stages.built?.host.receive(message, batch),
      called: (name, call) =>
        stages.built?.services.peers.called(name, call) ??
        Promise.resolve({ type: "failed", error: { type: "not-open" } }),
      memberStopped: (id) => {
        stages.built?.host.peerGone(id);
        stages.built?.services.requests.transactions.memberStopped(id);
      },
      arriving: (id) => stages.built?.host.peerSending(id),
      log: (text) => log.log("mux", text),
    },
  });
  const { certificates } = base.monitoring;
  if (security.tls !== null) certificates.use("node", security.tls);
  security.watch((renewed) => {
    network.secure(renewed);
    certificates.use("node", renewed);
  });
  return network;
}

async function prepareGuest(base: NodeBase, hub: HubConfig, hasher: Hasher): Promise<Outcome<PeerAccess>> {
  const { ports, log, life } = base;
  const { GuestOutbox } = await import("./guest-outbox.ts");
  const network = new HubNetwork();
  const followHub: PeerAccess["followHub"] = (built, { ownerId }) => {
    const { host } = built;
    const search = new HubFollower(host, {
      hub,
      credentials: new HubCredentials(hub, base.askHubToken, { ...ports, log }),
      ownerId,
      network,
      ports: { ...ports, hasher },
      log,
      waitsForHub: base.threads === "onDemand" && !host.copy.isLost,
      stopping: life.stopping,
      failed: life.breakOff,
    });
    return { search, outbox: new GuestOutbox(base, built, network, hasher) };
  };
  return done({ network, keys: null, followHub });
}
