/**
 * What a device refuses. A guest is no member, so it can't change the cluster, and a guest of one database knows of no other. The table
 * names every method of `Service`, so that a new one doesn't compile until somebody has decided what a guest does with it.
 */
import { oneDatabaseRefusals, type Service } from "../../service/mod.ts";
import { refusal, type TextReply } from "../../sql/results/mod.ts";

interface Refusal {
  readonly by: "every guest" | "a guest of one database";
  readonly reply: TextReply;
}

const sendToHub = "this node is a guest, which can't do this: send the request to the hub";
const onlyAtHub: Refusal = { by: "every guest", reply: refusal("UNSUPPORTED", sendToHub) };
const leadersBackup: Refusal = {
  by: "every guest",
  reply: refusal("UNSUPPORTED", `${sendToHub}, or add noleader to back up this node's copy`),
};
const changeStream: Refusal = {
  by: "a guest of one database",
  reply: refusal("UNSUPPORTED", oneDatabaseRefusals.changeStream),
};
const namedDatabase: Refusal = {
  by: "a guest of one database",
  reply: refusal("UNSUPPORTED", oneDatabaseRefusals.namedDatabase),
};

const ifNamed = (call: { readonly database?: string | undefined }): Refusal | null =>
  call.database === undefined ? null : namedDatabase;

/** Null for a method that a guest serves like any other node. */
const refusals: { readonly [M in keyof Service]: ((...call: Parameters<Service[M]>) => Refusal | null) | null } = {
  submit: ({ kind, requestOptions }) =>
    kind.type === "catalog" || kind.isLoad ? onlyAtHub : ifNamed(requestOptions.options.target),
  enqueue: ifNamed,
  analyse: ifNamed,
  watch: ({ options }) => ifNamed(options.target),
  lease: ifNamed,
  changes: () => changeStream,
  backup: (call) => (call.noleader ? ifNamed(call) : leadersBackup),
  tokens: () => onlyAtHub,
  rejections: () => onlyAtHub,
  loadFile: () => onlyAtHub,
  boot: () => onlyAtHub,
  remove: () => onlyAtHub,
  changeRole: () => onlyAtHub,
  stepdown: () => onlyAtHub,
  outbox: (call) => (call.type === "add" ? ifNamed(call) : null),
  snapshot: null,
  reap: null,
  nodes: null,
  cluster: null,
  workload: null,
  followCluster: null,
  memberUrls: null,
  isRecordingChanges: null,
  usesDatabases: null,
  leader: null,
  readiness: null,
  status: null,
  processVars: null,
  cpuProfile: null,
  heapProfile: null,
  measure: null,
};

/** Returns the service that a guest offers its clients. */
export function deviceService(service: Service, holdsOneDatabase: () => boolean): Service {
  const methods = Object.entries(refusals).map(([name, refusalOf]) => {
    const method = (...call: unknown[]): unknown => {
      const refused: Refusal | null = refusalOf && Reflect.apply(refusalOf, null, call);
      const isRefused = refused !== null && (refused.by === "every guest" || holdsOneDatabase());
      return isRefused ? Promise.resolve(refused.reply) : Reflect.apply(Reflect.get(service, name), service, call);
    };
    return [name, method];
  });
  return Object.fromEntries(methods);
}
