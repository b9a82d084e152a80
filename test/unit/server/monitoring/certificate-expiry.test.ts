import { expect, test } from "vitest";
import { Registry } from "../../../../src/core/metrics/mod.ts";
import { CertificateExpiry } from "../../../../src/core/server/monitoring/certificate-expiry.ts";
import { certificateExpiriesMs } from "../../../../src/runtime/shared/pem.ts";
import { pem } from "../../../support/pem.ts";

const dayMs = 86_400_000;

test("a chain's first expiry causes a daily warning from 14 days before it until its renewal, and a superseded CA none", () => {
  const [expiryMs = 0] = certificateExpiriesMs(pem("expired"));
  let nowMs = expiryMs - 20.5 * dayMs;
  const due: (() => void)[] = [];
  const lines: string[] = [];
  const after = (_: number, run: () => void) => {
    due.push(run);
    return () => {};
  };
  const passDays = (days: number): string[] => {
    for (let day = 0; day < days; day++) {
      nowMs += dayMs;
      for (const run of due.splice(0)) run();
    }
    return lines.splice(0);
  };
  const ports = {
    clock: { nowMs: () => nowMs, monotonicMs: () => 0 },
    timers: { after },
    process: { certificateExpiriesMs },
  };
  const expiry = new CertificateExpiry(new Registry(), ports, { log: (_, line) => lines.push(line) });
  const authorities = `${pem("expired")}${pem("authority")}-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----`;
  expiry.use("http", { cert: pem("node") + pem("expired"), authorities });
  expect(passDays(6)).toEqual([]);
  expect(passDays(14)).toEqual(Array(14).fill(expect.stringContaining("-http-cert expires at")));
  expect(passDays(1)).toEqual([expect.stringContaining("-http-cert expired at")]);
  expiry.use("http", { cert: pem("renewed"), authorities });
  expect(passDays(2)).toEqual([]);
  expiry.use("node", { cert: pem("node"), authorities: pem("expired") });
  expect(lines).toEqual([expect.stringMatching(/-node-ca-cert expired at .* restart the node/)]);
});
