import { failed, type Outcome } from "../base/mod.ts";
import { apiUrlOf } from "../cluster/host/mod.ts";
import type { Config } from "../config/mod.ts";
import type { Process } from "../ports/mod.ts";
import type { Built, Listening, NodeBase } from "./node-stages.ts";
import { stopIfSecondCluster } from "./second-cluster.ts";

/** Starts the work that needs a cluster: the restore, backups, the webhook and upkeep. Returns null if the node has begun to end. */
export async function serve(base: NodeBase, { clients }: Listening, built: Built): Promise<Outcome<null> | null> {
  const { life } = base;
  const { host, services } = built;
  const { process: system } = base.ports;
  if (services.formation.hasFounded)
    stopIfSecondCluster({
      files: base.ports.files,
      config: base.config,
      host,
      isRestored: base.backups.isRestoring,
      fail: (message) => life.fail({ type: "cluster", message }),
    });
  if (!life.is("running")) return null;
  await base.backups.start(host, services.requests, base.service, life.stopping);
  await base.webhook.start(services);
  if (!life.is("running")) return null;
  services.reaper.start();
  services.maintenance.start();
  if (clients !== null) for (const line of addressLines(base.config, system.program)) base.say(line);
  const pushed = await base.monitoring.startPush(host.cluster.id);
  return pushed.ok ? pushed : failed(`failed to start OTLP metrics reporting: ${pushed.error}`);
}

/** Returns log lines that tell how to reach the HTTP API. */
function addressLines(config: Config, program: Process["program"]): readonly string[] {
  const { text, host } = config.httpAdvertised;
  const url = apiUrlOf(config);
  const name = host || "localhost";
  const port = text.slice(text.lastIndexOf(":") + 1);
  const scheme = url.startsWith("https:") ? "-s https " : "";
  const shell = program === "rqlited" ? "rqlite" : `${program} sql`;
  const trust =
    "the shell also needs a token in QUOLITE_TOKEN, and -c FILE with the output of 'quolite key -ca KEY_FILE'";
  return [
    `node HTTP API available at ${url}`,
    `connect using the command-line tool via '${shell} ${scheme}-H ${name} -p ${port}'`,
    ...(config.httpTls?.keyFile === "" ? [trust] : []),
    `visit the node's console at ${url}/console/`,
  ];
}
