import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readHubAccess } from "../../../../src/core/edge/device/hub-access.ts";
import { adminToken } from "../../../support/cluster-key.ts";
import { ports } from "../../../support/this-runtime.ts";

const secret = `qlt_${"5e".repeat(16)}`;
const pem = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, "utf16le");

/** Null stands for a missing file. */
function read(token: string | Buffer | null, ca: string | null = pem) {
  const dir = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const hub = { url: "wss://hub", tokenFile: join(dir, "token"), caFile: join(dir, "ca") };
  if (token !== null) writeFileSync(hub.tokenFile, token);
  if (ca !== null) writeFileSync(hub.caFile, ca);
  return readHubAccess(ports.files, hub);
}

test.for([
  ["alone", secret],
  ["with a BOM and CRLF", `\ufeff ${secret}\r\n\r\n`],
  ["in the whole response", JSON.stringify({ name: "till", secret }, null, 4)],
  ["in UTF-16", utf16(`${secret}\r\n`)],
  ["in big-endian UTF-16", utf16(secret).swap16()],
] as const)("finds the secret %s", ([, content]) => {
  expect(read(content)).toEqual({ ok: true, value: { secret, authorities: pem } });
});

test.for([
  ["failed to read -hub-token", null, pem],
  ["found 0", "", pem],
  ["found 0", secret.slice(0, -1), pem],
  ["found 0", adminToken, pem],
  ["found 2", `${secret}\n${secret.replace("5", "6")}`, pem],
  ["failed to read -hub-ca-cert", secret, null],
  ["expected a PEM certificate", secret, secret],
] as const)("says %j without quoting a secret", ([error, token, ca]) => {
  const access = read(token, ca);
  expect(access).toEqual({ ok: false, error: expect.stringContaining(error) });
  expect(JSON.stringify(access)).not.toMatch(/ql._\w/);
});
