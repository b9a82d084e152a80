import { hkdfSync } from "node:crypto";
import { expect, test } from "vitest";
import { parseClusterKeys } from "../../../src/core/auth/key-derivation.ts";

const key = `qlk_${"ab".repeat(32)}`;

test("the secrets derived from a cluster key never change, because other releases depend on them", () => {
  const bytes = (label: string): Uint8Array =>
    new Uint8Array(hkdfSync("sha256", Buffer.alloc(32, 0xab), "", `quolite ${label}`, 32));
  const hex = (label: string): string => Buffer.from(bytes(label)).toString("hex");
  const derived = {
    fingerprint: hex("fingerprint").slice(0, 8),
    adminSecret: `qla_${hex("admin secret")}`,
    nodeSecret: `qln_${hex("node secret")}`,
    sealingKey: bytes("sealing key"),
    authoritySeeds: { nodes: bytes("nodes authority"), https: bytes("https authority") },
  };
  expect(parseClusterKeys(`\r\n${key}\r\n${key}`)).toEqual({ ok: true, value: [derived] });
});

test.each([
  ["found no key", "\n"],
  ["key 1 is malformed", key.replace("qlk", "qla")],
  ["key 2 is malformed", `${key},${key.slice(0, -2)}`],
  ["expected at most 4 keys, found 5", `${key}\n`.repeat(5)],
])('an invalid list of cluster keys is rejected with "%s", without revealing a key', (message, text) => {
  expect(parseClusterKeys(text)).toEqual({ ok: false, error: expect.stringContaining(message) });
  expect(JSON.stringify(parseClusterKeys(text))).not.toContain("abab");
});
