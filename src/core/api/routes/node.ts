/** Routes that describe this node: health, metrics and profiles. */

import { prometheusText } from "../../metrics/mod.ts";
import type { PlainObject, PlainValue, Readiness } from "../../service/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  type ApiResponse,
  compareByBytes,
  contentTypes,
  isAtOwnPort,
  isObject,
  jsonResponse,
  licenseText,
  membersOf,
  refusalResponse,
  send,
  textError,
  writeJson,
  writeString,
} from "../http/mod.ts";
import type { FastPathRoute, RouteTable } from "./route.ts";

/** `/status`: a report on the whole node, or on the part that `key` names. */
export const status: FastPathRoute = {
  counter: "num_status",
  permissions: ["status"],
  async respond(_, context) {
    const { key, pretty } = context.parameters;
    const reply = await context.service.status();
    if (reply.type !== "status")
      return refusalResponse(reply, context, { status: 500, message: "store stats: store not open" });
    // rqlite ignores `pretty` if there is a key.
    return jsonResponse(key === "" ? writeJson(reply.report, pretty) : writeJson(select(reply.report, key), false));
  },
};

/**
 * Returns the part at a dotted path. The path ends at the first scalar or array, and an unknown name gives `{}`. As in Go's
 * untyped JSON, members are sorted and numbers are doubles.
 */
function select(report: PlainObject, key: string): PlainValue {
  let value: PlainValue = report;
  for (const name of key.split(".")) {
    if (!isObject(value)) break;
    const member: PlainValue | undefined = new Map(membersOf(value)).get(name);
    if (member === undefined) return {};
    value = member;
  }
  return untyped(value);
}

function untyped(value: PlainValue): PlainValue {
  if (typeof value === "bigint") return Number(value);
  if (isObject(value)) return Object.fromEntries(membersOf(value).map(([name, member]) => [name, untyped(member)]));
  return Array.isArray(value) ? value.map(untyped) : value;
}

const headers: ApiResponse["headers"] = { "Content-Type": contentTypes.text };

/** `/readyz`: tells whether the node is ready for requests. One line per check, up to the first that fails. */
export const readyz: FastPathRoute = {
  counter: "num_readyz",
  permissions: ["ready"],
  async respond(_, { service, parameters: { noleader, sync, timeoutMs, retries } }) {
    if (noleader) return { status: 200, headers, body: "[+]node ok" };
    const readiness = await service.readiness({ sync, timeoutMs, retries });
    // A single node must stay in service, because no other node could serve the reads, or the deletes that free up space.
    const status = readiness.type === "ready" || (readiness.type === "disk-full" && readiness.isAlone) ? 200 : 503;
    return { status, headers, body: readinessLines(readiness, sync).join("\n") };
  },
};

/** Returns one line per check. As in rqlite, `[+]` also marks a check that has failed. */
function readinessLines(readiness: Readiness, sync: boolean): readonly string[] {
  const node = "[+]node ok";
  const leader = "[+]leader ok";
  const store = "[+]store ok";
  const synced = sync ? ["[+]sync ok"] : [];
  switch (readiness.type) {
    case "stopping":
      return ["[+]node is stopping"];
    case "disk-failed":
      return [node, `[+]${readiness.reason}`];
    case "no-leader":
      return [node, "[+]leader does not exist"];
    case "leader-not-contactable":
      return [node, `[+]leader not contactable: ${readiness.reason}`];
    case "store-not-ready":
      return [node, leader, "[+]store not ready"];
    case "copying":
      return [node, leader, `[+]store not ready: copying the database from the leader, ${readiness.percent}% done`];
    case "disk-full":
      return [node, leader, store, "[+]disk full: the database can't grow, and no other node can take over"];
    case "writer-stalled":
      return [
        node,
        leader,
        store,
        `[+]writer stalled: no write has finished for ${Math.floor(readiness.busyMs / 1000)}s`,
      ];
    case "sync-timeout":
      return [node, leader, store, "[+]sync timeout waiting for commit index"];
    case "ready":
      return [node, leader, store, ...synced, "[+]db ok"];
  }
}

/** `/metrics`: this node's measurements for Prometheus. */
export const metrics: ApiHandler = async (c) => {
  const { service, config } = c.var;
  await service.measure();
  return c.body(prometheusText(config.registry.collect()), 200, { "Content-Type": contentTypes.prometheus });
};

/** `/licenses`: the licences of this program and of the packages in it. */
export const licenses: ApiHandler = (c) => c.body(licenseText);

/** `/openapi.json`: the description of the routes. It is built for the first request, and is the same on all nodes of a release. */
export function openApi(routes: () => RouteTable): ApiHandler {
  const textByServer: Record<string, string> = {};
  return async (c) => {
    const { openApiDocument } = await import("../openapi/mod.ts");
    const version = c.var.config.versionHeader.replace(/^v/, "");
    // Another app may have mounted this one under any prefix. Elsewhere the URL is absolute, because some tools mishandle ".".
    const server = isAtOwnPort(c) ? "/" : ".";
    textByServer[server] ??= JSON.stringify(openApiDocument(routes(), version, server));
    return c.body(textByServer[server]);
  };
}

/** `/debug/vars`: all counters, in the format of Go's `expvar`. */
export const debugVars: ApiHandler = async (c) => {
  const { service, parameters } = c.var;
  await service.measure();
  const entries = variables(c.var)
    .filter(([name]) => parameters.key === "" || name === parameters.key)
    .sort(([left], [right]) => compareByBytes(left, right))
    .map(([name, value]) => `${writeString(name)}: ${value}`);
  return c.body(`{\n${entries.join(",\n")}\n}\n`);
};

function variables({ service, config }: ApiContext["var"]): [name: string, value: string][] {
  const { commandLine, memory } = service.processVars();
  const maps = Object.entries(config.metrics).map(([name, counters]): [string, string] => [name, counterMap(counters)]);
  return [["cmdline", writeJson(commandLine, false)], ["memstats", writeJson(memory, false)], ...maps];
}

function counterMap(counters: PlainObject): string {
  const members = Object.entries(counters).sort(([left], [right]) => compareByBytes(left, right));
  return `{${members.map(([name, count]) => `${writeString(name)}: ${writeJson(count, false)}`).join(", ")}}`;
}

const path = "/debug/pprof";
const secondsDefault = 30;
const secondsMax = 300;

const profilesOff = textError(404, "profiles are served only with the flag -http-pprof");

const index = `Profiles of the main thread, which serves HTTP and runs Raft:

${path}/profile?seconds=30  what it does in that time; open it as a .cpuprofile in Chrome or VS Code
${path}/heap                all objects of its heap, secrets too: only with the permission "all".
                                 Open it as a .heapsnapshot. The node stands still meanwhile
${path}/cmdline             the command line, with zeros between its words
`;

/** `/debug/pprof`: profiles in V8's formats, at the paths of Go's. */
export const pprof: ApiHandler = (c) => {
  if (c.var.config.servesProfiles !== true) return send(c, profilesOff);
  c.header("Content-Type", contentTypes.text);
  switch (c.var.target.path.slice(path.length)) {
    case "":
    case "/":
      return c.body(index);
    case "/cmdline":
      return c.body(c.var.service.processVars().commandLine.join("\0"));
    case "/symbol":
      return c.body("num_symbols: 0\n");
    case "/profile":
      return cpuProfile(c);
    default:
      return send(c, textError(404, "Unknown profile"));
  }
};

/** `/debug/pprof/heap`: a snapshot of the heap. It contains passwords, requests and rows. */
export const heap: ApiHandler = async (c) => {
  if (c.var.config.servesProfiles !== true) return send(c, profilesOff);
  c.header("Content-Type", contentTypes.binary);
  return c.body(await c.var.service.heapProfile());
};

async function cpuProfile(c: ApiContext): Promise<Response> {
  const given = c.req.query("seconds");
  const seconds = given === undefined ? secondsDefault : Number(given);
  if (!(seconds > 0 && seconds <= secondsMax))
    return send(c, textError(400, `seconds must be above 0 and at most ${secondsMax}`));
  const profile = await c.var.service.cpuProfile(seconds);
  if (profile === null) return send(c, textError(503, "another profile is being recorded"));
  c.header("Content-Type", contentTypes.json);
  return c.body(profile);
}
