import { readFileSync } from "node:fs";
import { p256 } from "@noble/curves/nist.js";
import { bech32 } from "@scure/base";
import { Decrypter, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import { parseLabel, Recipients } from "../../../../src/core/backup/age/mod.ts";

const fixture = (name: string): Buffer => readFileSync(new URL(`../../../fixtures/age/${name}`, import.meta.url));
const [classic = "", hybrid = ""] = fixture("identities.txt").toString().split("\n");
const label = new TextEncoder().encode("label");

function opened(file: Uint8Array, secret: string): Promise<string> {
  const decrypter = new Decrypter();
  decrypter.addIdentity(secret);
  return decrypter.decrypt(file, "text");
}

async function recipientsOf(secrets: readonly string[]): Promise<Recipients> {
  const parsed = await Recipients.parse((await Promise.all(secrets.map(identityToRecipient))).join("\n"));
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

test.each([
  ["classic", [classic]],
  ["post-quantum", [hybrid]],
  ["mixed", [classic, hybrid]],
])("a file for %s age keys has its label, and each key opens it", async (_, secrets) => {
  const recipients = await recipientsOf(secrets);
  const file = await new Response(await recipients.encrypt(new Blob(["text"]).stream(), label)).bytes();
  expect(parseLabel(file)).toEqual({ recipientsId: recipients.id, bytes: label });
  for (const secret of secrets) expect(await opened(file, secret)).toBe("text");
});

test("a file that 0.8.0 encrypted opens with each of its age keys, and names the same recipients", async () => {
  const file = fixture("mixed-0.8.0.age");
  expect(parseLabel(file)).toEqual({ recipientsId: (await recipientsOf([classic, hybrid])).id, bytes: label });
  for (const secret of [classic, hybrid]) expect(await opened(file, secret)).toBe("written by 0.8.0");
});

test.each([
  ["age1tag", p256.Point.BASE.toBytes(true)],
  ["age1tagpq", Uint8Array.of(...new Uint8Array(1184), ...p256.Point.BASE.toBytes(false))],
])("a hardware key (%s) is refused, because its plugin may not open the backups", async (prefix, bytes) => {
  const text = `${await identityToRecipient(classic)}\n${bech32.encode(prefix, bech32.toWords(bytes), false)}`;
  expect(await Recipients.parse(text)).toEqual({
    ok: false,
    error: expect.stringMatching(/^found a hardware key .* age-keygen/),
  });
});
