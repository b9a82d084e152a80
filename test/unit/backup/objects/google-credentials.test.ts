import { generateKeyPairSync, verify } from "node:crypto";
import { expect, test } from "vitest";
import { GoogleCredentials } from "../../../../src/core/backup/objects/mod.ts";
import { StoreHarness } from "./store-harness.ts";

const never = new AbortController().signal;
const addresses = { tokens: "http://127.0.0.1:9/token", metadata: "http://127.0.0.1:9" };
const email = "node@example.com";

test("a service account gets its Google token for an assertion that is signed with RS256", async () => {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const pem = `\n${privateKey.export({ type: "pkcs8", format: "pem" })}`;
  const harness = new StoreHarness([{ body: '{"access_token": "T", "expires_in": 3600}' }]);
  const credentials = new GoogleCredentials(harness.ports, { email, privateKey: pem, tokenUrl: null }, addresses);
  expect(await credentials.current(never)).toBe("T");

  const form = new URLSearchParams(harness.asked[0]?.body);
  expect(form.get("grant_type")).toBe("urn:ietf:params:oauth:grant-type:jwt-bearer");
  const [header = "", claims = "", signature = ""] = form.get("assertion")?.split(".") ?? [];
  const decoded = (part: string): unknown => JSON.parse(Buffer.from(part, "base64url").toString());
  expect(decoded(header)).toEqual({ alg: "RS256", typ: "JWT" });
  expect(decoded(claims)).toEqual({
    iss: email,
    scope: "https://www.googleapis.com/auth/devstorage.read_write",
    aud: addresses.tokens,
    iat: harness.nowMs / 1000,
    exp: harness.nowMs / 1000 + 3600,
  });
  expect(verify("sha256", Buffer.from(`${header}.${claims}`), publicKey, Buffer.from(signature, "base64url"))).toBe(
    true,
  );
});

test("a service account's key that is not PKCS#8 is refused without being quoted or sent", async () => {
  const harness = new StoreHarness([]);
  const credentials = new GoogleCredentials(harness.ports, { email, privateKey: "tiger", tokenUrl: null }, addresses);
  await expect(credentials.current(never)).rejects.toThrow(/^(?!.*tiger).*PKCS#8/);
  expect(harness.asked).toEqual([]);
});
