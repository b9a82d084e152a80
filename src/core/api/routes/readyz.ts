import type { Readiness } from "../../service/mod.ts";
import { type Answer, contentTypes } from "../http/mod.ts";
import type { ShortcutRoute } from "./route.ts";

const headers: Answer["headers"] = { "Content-Type": contentTypes.text };

/** `/readyz`: tells whether the node is ready for requests. One line per check, up to the first that fails. */
export const readyz: ShortcutRoute = {
  counter: "num_readyz",
  permissions: ["ready"],
  async answer(_, { service, parameters: { noleader, sync, timeoutMs, retries } }) {
    if (noleader) return { status: 200, headers, body: "[+]node ok" };
    const readiness = await service.readiness({ sync, timeoutMs, retries });
    // A lone node must stay in service: no other one could take the reads, and the deletes that make room.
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
    case "no-leader":
      return [node, "[+]leader does not exist"];
    case "leader-not-contactable":
      return [node, `[+]leader not contactable: ${readiness.reason}`];
    case "store-not-ready":
      return [node, leader, "[+]store not ready"];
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
