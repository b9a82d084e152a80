import { createStatementApp } from "../../api/routes/mod.ts";
import { Revocations } from "../../auth/mod.ts";
import { present } from "../../base/mod.ts";
import { createMetrics, Registry, takeChanges } from "../../metrics/mod.ts";
import type { HttpServer, RuntimePorts, WorkerScope } from "../../ports/mod.ts";
import { BusyPoll } from "./busy-poll.ts";
import { guestsInThread } from "./guest-bridge.ts";
import { Link, packError } from "./link.ts";
import { type LinkToMain, type MainSide, noDatabasesCell, type ServingData, type ServingSide } from "./messages.ts";
import { relayingApp } from "./relay.ts";
import { RemoteUsers, remoteService } from "./remote-service.ts";
import { ThreadReads } from "./thread-reads.ts";

export type ServingPorts = Pick<RuntimePorts, "clock" | "timers" | "entropy" | "files" | "serveHttp">;

const onMainOnly = (): never => {
  throw new Error("only the main thread receives files");
};

/** Entry point of a serving thread. An unexpected error ends the thread, and the main thread starts a replacement. */
export function runServing(scope: WorkerScope, ports: ServingPorts): void {
  const data = scope.data as ServingData;
  const { clock, timers, entropy } = ports;
  const metrics = createMetrics();
  const registry = new Registry();
  let server: HttpServer | null = null;
  let memberUrls: readonly string[] = [];
  const guests = guestsInThread(() => link);
  const link: LinkToMain = new Link<ServingSide, MainSide>(timers, (...sent) => scope.post(...sent), {
    ...guests.methods,
    ready: () => undefined,
    async listen({ tls, ...options }) {
      const refused = (remoteAddress: string, reason: string): void =>
        link.notify("refusedHandshake", { remoteAddress, reason });
      const app = relayingApp(fastPath, link);
      const served = data.polls ? new BusyPoll(ports).around(app) : app;
      server = await ports.serveHttp(served, {
        ...options,
        webSockets,
        acceptGuest: guests.accept,
        https: tls && { tls, refused },
      });
    },
    renewTls: (tls) => present(server, "the port is open").renewTls(tls),
    close: async (times) => server?.close(times),
    count: () => ({ metrics: takeChanges(metrics), histograms: registry.takeCounts() }),
    members({ urls }) {
      memberUrls = urls;
    },
    view: (view) => reads.view(view),
    leaveBefore: ({ index }) => reads.leaveBefore(index),
    dropVersions: (base) => reads.dropVersions(base),
  });
  const reads = new ThreadReads(ports, data, link, metrics.db);
  const users = new RemoteUsers(link, clock, data);
  const service = remoteService(link, reads, {
    memberUrls: () => memberUrls,
    usesDatabases: () => Atomics.load(data.versions, noDatabasesCell) === 0,
  });
  const { fastPath, webSockets } = createStatementApp(service, {
    ...data.api,
    authorizer: data.hasUsers ? users.authorize : null,
    userOf: users.userOf,
    revocations: new Revocations(async (origin) => (await link.call("isRevoked", origin)).isRevoked, timers),
    gunzip: onMainOnly,
    temporaryFiles: { open: onMainOnly, freeBytes: onMainOnly },
    clock,
    timers,
    entropy,
    metrics,
    registry,
    answered: data.logsRequests ? (request) => link.notify("answered", request) : null,
    notice: (text) => link.notify("notice", { text }),
    failed: (error) => link.notify("failed", packError(error)),
  });
  scope.onMessage((batch) => link.receive(batch));
}
