/** Runs the files of `deploy` in containers. `containers-program.ts SCENARIO`, in namespaces of its own. */
import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { z } from "zod";
import { documentsOf, type Pod, PodNetwork } from "./pod-network.ts";

const count = "SELECT count(*) FROM foo";
const network = await PodNetwork.create();
const program = `${network.image}/bin/quolite`;
const key = execFileSync(program, ["key"], { encoding: "utf8" }).trim();
const token = execFileSync(program, ["key", "-admin"], { encoding: "utf8", env: { QUOLITE_CLUSTER_KEY: key } }).trim();

/** Runs a statement as the administrator, and returns the first value of its result. */
async function run({ url }: Pod, sql: string): Promise<unknown> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const response = await fetch(`${url}/db/request?level=linearizable`, {
    method: "POST",
    headers,
    body: JSON.stringify([sql]),
  });
  const text = await response.text();
  assert.ok(response.ok && !text.includes('"error"'), text);
  return JSON.parse(text).results[0].values?.[0][0];
}

async function assertProtected(pods: readonly Pod[]): Promise<void> {
  for (const { url, output } of pods) {
    assert.equal((await fetch(`${url}/status`)).status, 401);
    assert.doesNotMatch(output, /anyone who can reach|qlk_/);
  }
}

/** Repeats a check until it holds. Throws its last error after a minute, with the output of the containers. */
async function eventually(pods: readonly Pod[], check: () => Promise<unknown>): Promise<void> {
  for (const endMs = performance.now() + 60_000; ;) {
    try {
      await check();
      return;
    } catch (error) {
      if (performance.now() > endMs || pods.some(({ isOver }) => isOver))
        throw new Error(pods.map(({ output }) => output).join("\n---\n"), { cause: error });
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

/** Creates the table through a node. An election may refuse the first tries. */
const createTable = (pod: Pod): Promise<void> =>
  eventually([pod], () => run(pod, "CREATE TABLE IF NOT EXISTS foo(id INTEGER PRIMARY KEY)"));

const allReady = (pods: readonly Pod[]): Promise<void> =>
  eventually(pods, async () => {
    for (const { url } of pods) assert.equal((await fetch(`${url}/readyz?sync`)).status, 200);
  });

/** Three pods of a StatefulSet find each other. One moves, then all restart at once. */
async function kubernetes(): Promise<void> {
  const Mount = z.object({ name: z.string(), mountPath: z.string() });
  const Container = z.object({ args: z.array(z.string()), volumeMounts: z.array(Mount) });
  const StatefulSet = z.object({
    kind: z.literal("StatefulSet"),
    spec: z.object({
      serviceName: z.string(),
      template: z.object({ spec: z.object({ containers: z.tuple([Container]) }) }),
    }),
  });
  const set = documentsOf("kubernetes.yaml").flatMap((text) => StatefulSet.safeParse(text).data ?? []);
  assert.equal(set.length, 1);
  const { serviceName = "", template } = set[0]?.spec ?? {};
  const { args = [], volumeMounts = [] } = template?.spec.containers[0] ?? {};
  network.provide(volumeMounts.find(({ name }) => name === "key")?.mountPath ?? "", "cluster.key", key);
  const host = (index: number): string => `quolite-${index}.${serviceName}.default.svc.cluster.local`;
  const env = { KUBERNETES_SERVICE_HOST: "10.42.0.1", START_DELAY: "0" };
  const pods = [0, 1, 2].map((index) => network.pod({ host: host(index), args, env }));
  const [first, second, third] = pods;
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  const publish = (): void =>
    network.point(
      serviceName,
      pods.map(({ address }) => address),
    );

  for (const pod of pods) pod.start();
  publish();
  await allReady(pods);
  await assertProtected(pods);
  await createTable(first);
  await eventually(pods, () => run(first, "INSERT OR IGNORE INTO foo VALUES(1)"));
  console.log("three pods have formed a cluster");

  assert.equal(await second.end("TERM"), 0, second.output);
  const before = second.address;
  second.start();
  publish();
  assert.notEqual(second.address, before);
  await allReady(pods);
  // Without the third pod, a write needs the second one's vote.
  await third.end("KILL");
  await eventually(pods, () => run(first, "INSERT OR IGNORE INTO foo VALUES(2)"));
  console.log("a pod has moved and is back");

  await Promise.all([first, second].map((pod) => pod.end("KILL")));
  for (const pod of pods) pod.start();
  publish();
  await allReady(pods);
  await eventually(pods, async () => assert.equal(await run(third, count), 2));
  console.log("all pods have restarted at new addresses");
  assert.deepEqual(await Promise.all(pods.map((pod) => pod.end("TERM"))), [0, 0, 0]);
}

/** The services of the compose file form a cluster. */
async function compose(): Promise<void> {
  const environment = z.object({
    QUOLITE_CLUSTER_KEY: z.string().transform((text) => text.replace(/^\$\{QUOLITE_CLUSTER_KEY:\?.*\}$/, key)),
  });
  const Compose = z.object({
    services: z.record(z.string(), z.object({ hostname: z.string(), command: z.array(z.string()), environment })),
  });
  const { services } = Compose.parse(documentsOf("compose.yaml")[0]);
  const pods = Object.values(services).map(({ hostname, command, environment: env }) =>
    network.pod({ host: hostname, args: command, env }),
  );
  for (const pod of pods) pod.start();
  await allReady(pods);
  const [first, , third] = pods;
  assert.ok(first !== undefined && third !== undefined);
  await assertProtected(pods);
  await createTable(first);
  await eventually(pods, async () => assert.equal(await run(third, count), 0));
  assert.deepEqual(await Promise.all(pods.map((pod) => pod.end("TERM"))), [0, 0, 0]);
  console.log(`${pods.length} services have formed a cluster`);
}

/** One container without flags is a node, as any user. A container also stops while it delays the node's start. */
async function single(): Promise<void> {
  const pod = network.pod({ host: "db", args: ["run"] });
  pod.start(10_050);
  await allReady([pod]);
  await createTable(pod);
  assert.match(pod.output, /anyone who can reach 0.0.0.0:4001 or 0.0.0.0:4002 .* -cluster-key/);
  assert.equal(await pod.end("TERM"), 0);
  const waiting = network.pod({ host: "late", args: ["run"], env: { START_DELAY: "600" } });
  waiting.start();
  await eventually([waiting], async () => assert.equal(waiting.runs, "sleep"));
  assert.equal(await waiting.end("TERM"), 143);
  console.log("a single container has started and stopped");
}

/** A pod that the page's ConfigMap lists starts without its node, until the ConfigMap is gone. */
async function held(): Promise<void> {
  const page = readFileSync("docs/troubleshooting.md", "utf8");
  const [, map, entry, listed = ""] = /kubectl create configmap (\S+) --from-literal (\w+)=(\S+)/.exec(page) ?? [];
  const reference = JSON.stringify({ configMapKeyRef: { name: map, key: entry, optional: true } });
  const variable = new RegExp(`"name":"(\\w+)","valueFrom":${reference}`);
  const [, name = ""] = variable.exec(JSON.stringify(documentsOf("kubernetes.yaml"))) ?? [];
  const env: Record<string, string> = { START_DELAY: "0", [name]: `quolite-10,${listed}` };
  const [pod, other] = [listed, "quolite-1"].map((host) =>
    network.pod({ host: `${host}.internal`, args: ["run"], env }),
  );
  assert.ok(pod !== undefined && other !== undefined);
  pod.start();
  other.start();
  await allReady([other]);
  await eventually([pod], async () => assert.match(`${pod.runs} ${pod.output}`, /^sleep this node stays stopped/));
  assert.equal(await pod.end("TERM"), 143);
  delete env[name];
  pod.start();
  await allReady([pod]);
  assert.deepEqual(await Promise.all([pod.end("TERM"), other.end("TERM")]), [0, 0]);
  console.log("a listed node has stayed stopped");
}

/** Pods with the command, flags, directories and user of rqlite's Helm chart. */
async function helm(): Promise<void> {
  const hosts = [0, 1, 2].map((index) => `db-rqlite-${index}.db-rqlite-headless.default.svc.cluster.local`);
  const args = [
    "-disco-mode=dns-srv",
    '-disco-config={"name":"db-rqlite-headless","service":"raft"}',
    ...["-bootstrap-expect=3", "-join-interval=1s", "-join-attempts=120", "-raft-shutdown-stepdown", "-fk=true"],
  ];
  const pods = hosts.map((host) =>
    network.pod({
      host,
      command: ["/bin/sh", "-c", 'exec /bin/docker-entrypoint.sh "$0" "$@"'],
      args,
      env: { DATA_DIR: "/rqlite", START_DELAY: "0" },
      volume: "/rqlite",
    }),
  );
  for (const pod of pods) pod.start(10_050);
  network.publish("_raft._tcp.db-rqlite-headless", hosts);
  await allReady(pods);
  assert.deepEqual(await Promise.all(pods.map((pod) => pod.end("TERM"))), [0, 0, 0]);
  console.log("the chart's pods have formed a cluster");
}

const scenarios: Readonly<Record<string, () => Promise<void>>> = { single, compose, kubernetes, held, helm };
await scenarios[process.argv[2] ?? ""]?.();
process.exit(0);
