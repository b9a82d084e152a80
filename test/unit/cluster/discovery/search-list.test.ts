import * as fc from "fast-check";
import { expect, test } from "vitest";
import { searchedNames } from "../../../../src/core/cluster/discovery/dns-addresses.ts";
import { DiscoveryHarness } from "./discovery-harness.ts";

test.each([
  ["a.b", "search x y.\noptions ndots:5", "pod", ["a.b.x.", "a.b.y.", "a.b."]],
  ["a.b", "search x y", "pod", ["a.b.", "a.b.x.", "a.b.y."]],
  ["a", "search x\r\n# search no\n; search no\ndomain y\noptions timeout:1 ndots:0", "pod", ["a.", "a.y."]],
  ["a", "domain y\nsearch\tx .", "pod.z", ["a.x.", "a."]],
  ["a.b.", "search x\noptions ndots:5", "pod", ["a.b."]],
  ["a", "", "pod.z", ["a.z.", "a."]],
  ["a", "", "pod", ["a."]],
])("the DNS name %s, with the resolv.conf %j on the host %s, expands to %j", (name, text, hostname, names) => {
  expect(searchedNames(name, text, hostname)).toEqual(names);
});

test("for any resolv.conf, the DNS search list has the name itself once, and only absolute names", async () => {
  const word = fc.constantFrom("search", "domain", "options", "ndots:2", "ndots:x", "x", "y.", ".", "#", "\n", "\r\n");
  await fc.assert(
    fc.property(fc.array(word), (words) => {
      const names = searchedNames("a.b", words.join(" "), "pod");
      expect(names.filter((name) => name === "a.b.")).toHaveLength(1);
      for (const name of names) expect(name).toMatch(/^a\.b\.(?:[^.\s]+\.)*$/);
    }),
  );
});

test("dns-srv discovery resolves a short name through the DNS search list", async () => {
  const harness = new DiscoveryHarness();
  harness.put("/etc/resolv.conf", "search one.test two.test three.test\noptions ndots:5\n");
  const addresses = await harness.open("dns-srv", { name: "db", service: "raft" });
  await addresses.update();
  expect(addresses.status()).toMatchObject({ last_error: "no such name: _raft._tcp.db." });
  harness.services.set("_raft._tcp.db.one.test.", []);
  harness.services.set("_raft._tcp.db.two.test.", [{ host: "10.0.0.2", port: 7 }]);
  await addresses.update();
  expect([addresses.known, harness.asked.at(-1)]).toEqual([["10.0.0.2:7"], "_raft._tcp.db.two.test."]);
});
