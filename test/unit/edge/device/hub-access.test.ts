import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type AskToken, HubCredentials } from "../../../../src/core/edge/device/hub-access.ts";
import { adminToken } from "../../../support/cluster-key.ts";
import { ports } from "../../../support/this-runtime.ts";

const secret = `qlt_${"5e".repeat(16)}`;
const pem = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, "utf16le");

/** Null stands for a missing file. */
async function read(token: string | Buffer | null, ca: string | null = pem, ask: AskToken | null = null) {
  const dir = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const hub = { urls: ["wss://hub"], tokenFile: join(dir, "token"), caFile: join(dir, "ca"), showsOutbox: false };
  if (token !== null) writeFileSync(hub.tokenFile, token);
  if (ca !== null) writeFileSync(hub.caFile, ca);
  const credentials = new HubCredentials(hub, ask, { ...ports, log: { log: () => undefined } });
  await credentials.read();
  return { access: credentials.access, fault: credentials.fault };
}

test.for([
  ["alone", secret],
  ["with a BOM and CRLF", `\ufeff ${secret}\r\n\r\n`],
  ["in the whole response", JSON.stringify({ name: "till", secret }, null, 4)],
  ["in UTF-16", utf16(`${secret}\r\n`)],
  ["in big-endian UTF-16", utf16(secret).swap16()],
] as const)("finds the secret %s", async ([, content]) => {
  expect(await read(content)).toEqual({ fault: null, access: { secret, authorities: pem } });
});

test.for([
  ["failed to read -hub-token", null, pem],
  ["found 0", "", pem],
  ["found 0", secret.slice(0, -1), pem],
  ["found 0", adminToken, pem],
  ["found 2", `${secret}\n${secret.replace("5", "6")}`, pem],
  ["failed to read -hub-ca-cert", secret, null],
  ["expected a PEM certificate", secret, secret],
] as const)("says %j without quoting a secret", async ([error, token, ca]) => {
  const access = await read(token, ca);
  expect(access).toEqual({ access: null, fault: expect.stringContaining(error) });
  expect(JSON.stringify(access)).not.toMatch(/ql._\w/);
});

test.for<[string, () => unknown]>([
  ["has failed: no network", () => Promise.reject(new Error(`no network for ${secret}`))],
  ["must return a string, found undefined", () => undefined],
  ["found 0", () => "token till exists"],
])("says %j about a function", async ([fault, ask]) => {
  const result = await read(null, pem, ask as AskToken);
  expect(result).toEqual({ access: null, fault: expect.stringContaining(fault) });
  expect(result.fault).not.toContain(secret);
});
