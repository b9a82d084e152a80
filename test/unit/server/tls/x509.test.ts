import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import {
  authorityCertificate,
  hostCertificate,
  signRepeatably,
  subjectOf,
} from "../../../../src/core/server/tls/x509.ts";

const authority = await subjectOf("authority", new Uint8Array(32).fill(255));
const ca = new X509Certificate(await authorityCertificate(authority));

// One signature in 128 has a number with a leading zero byte.
test("OpenSSL verifies generated certificates, whatever bytes their ASN.1 integers begin with", async () => {
  for (let turn = 0; turn < 300; turn++) {
    const subject = await subjectOf("node", createHash("sha256").update(String(turn)).digest());
    const certificate = new X509Certificate(await hostCertificate(subject, authority, ["db"]));
    expect(certificate.checkIssued(ca) && certificate.verify(ca.publicKey)).toBe(true);
    expect(certificate.checkPrivateKey(createPrivateKey(subject.privateKeyPem))).toBe(true);
  }
});

test("the CA certificate is deterministic for a given seed, and OpenSSL verifies its signature", async () => {
  for (let turn = 0; turn < 100; turn++) {
    const seed = createHash("sha256").update(String(turn)).digest();
    const issue = async (): Promise<string> => authorityCertificate(await subjectOf("authority", seed), signRepeatably);
    const certificate = new X509Certificate(await issue());
    expect(certificate.verify(certificate.publicKey)).toBe(true);
    expect(await issue()).toBe(certificate.toString());
  }
});

test("a host certificate lists its DNS names and IP addresses, is not a CA, and never expires", async () => {
  const addresses = ["192.0.2.7", "::1", "2001:db8::", "2001:DB8::a:1", "1:2:3:4:5:6:7:8", "::ffff:192.0.2.8"];
  const subject = await subjectOf("node", new Uint8Array(32).fill(1));
  const certificate = new X509Certificate(await hostCertificate(subject, authority, ["db.example.", ...addresses]));
  expect(addresses.map((address) => certificate.checkIP(address))).toEqual(addresses);
  expect(certificate.checkHost("db.example")).toBe("db.example");
  expect([ca.ca, certificate.ca]).toEqual([true, false]);
  for (const { validFrom, validTo } of [ca, certificate])
    expect([validFrom, validTo]).toEqual(["Jan  1 00:00:00 1970 GMT", "Dec 31 23:59:59 9999 GMT"]);
});
