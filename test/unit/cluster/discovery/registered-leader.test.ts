import { describe, expect, test } from "vitest";
import { DiscoveryHarness } from "./discovery-harness.ts";

/** Returns a harness whose key-value store accepts the first registration, but loses the response. */
function losingHarness(): DiscoveryHarness {
  const harness = new DiscoveryHarness();
  let value: string | null = null;
  harness.answer = ({ method, url, body }) => {
    if (method === "GET") return JSON.stringify(value === null ? [] : [{ Value: value }]);
    if (url.endsWith("range")) return JSON.stringify(value === null ? {} : { kvs: [{ value }] });
    if (value !== null) return method === "PUT" ? "false" : "{}";
    const text = body instanceof Uint8Array ? new TextDecoder().decode(body) : "";
    value = method === "PUT" ? btoa(text) : JSON.parse(text).success[0].requestPut.value;
    throw new Error("the connection was closed");
  };
  return harness;
}

describe.each(["etcd-kv", "consul-kv"])("%s discovery", (mode) => {
  test.each([
    ["the node still bootstraps the cluster after a restart", "folder", true],
    ["a node with the same ID but another data directory doesn't bootstrap", "other", false],
  ])("after the response to a discovery registration is lost, %s", async (_, dir, founds) => {
    const harness = losingHarness();
    expect(await (await harness.open(mode)).claim?.("folder")).toBe(false);
    const addresses = await harness.open(mode);
    await addresses.update();
    expect([addresses.known, await addresses.claim?.(dir)]).toEqual([["n1:4002"], founds]);
  });
});
