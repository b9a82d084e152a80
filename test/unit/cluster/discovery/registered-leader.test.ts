import { describe, expect, test } from "vitest";
import { DiscoveryWorld } from "./discovery-harness.ts";

/** Returns a world whose store takes the first registration, and loses its answer. */
function losingWorld(): DiscoveryWorld {
  const world = new DiscoveryWorld();
  let value: string | null = null;
  world.answer = ({ method, url, body }) => {
    if (method === "GET") return JSON.stringify(value === null ? [] : [{ Value: value }]);
    if (url.endsWith("range")) return JSON.stringify(value === null ? {} : { kvs: [{ value }] });
    if (value !== null) return method === "PUT" ? "false" : "{}";
    const text = body instanceof Uint8Array ? new TextDecoder().decode(body) : "";
    value = method === "PUT" ? btoa(text) : JSON.parse(text).success[0].requestPut.value;
    throw new Error("the connection was closed");
  };
  return world;
}

describe.each(["etcd-kv", "consul-kv"])("after %s has lost the answer to a registration", (mode) => {
  test.each([
    ["the node founds the cluster, also after a restart", "folder", true],
    ["a node of the same name with a different data directory founds none", "other", false],
  ])("%s", async (_, folder, founds) => {
    const world = losingWorld();
    expect(await (await world.open(mode)).claim?.("folder")).toBe(false);
    const addresses = await world.open(mode);
    await addresses.update();
    expect([addresses.known, await addresses.claim?.(folder)]).toEqual([["n1:4002"], founds]);
  });
});
