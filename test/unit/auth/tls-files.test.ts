import { describe, expect, test } from "vitest";
import { Certificates } from "../../../src/core/auth/certificates.ts";
import { readNodeTls } from "../../../src/core/auth/tls-files.ts";
import type { NodeTlsConfig } from "../../../src/core/config/mod.ts";
import type { PeerTls } from "../../../src/core/ports/mod.ts";
import { Loopback } from "../peers/transport/loopback.ts";
import { FewFiles } from "./few-files.ts";

const pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
const config: NodeTlsConfig = {
  certFile: "c",
  keyFile: "k",
  caCertFile: "a",
  noVerify: false,
  verifyClient: true,
  verifyServerName: "name",
  verifyCommonName: null,
};

function fullSet(): FewFiles {
  const files = new FewFiles();
  for (const [path, text] of Object.entries({ c: `c${pem}`, k: "key", a: pem })) files.put(path, text);
  return files;
}

function read(files: FewFiles, of: NodeTlsConfig = config): PeerTls {
  const tls = readNodeTls(files, of);
  if (!tls.ok) throw new Error(tls.error);
  return tls.value;
}

describe("node-to-node TLS files", () => {
  test("the node-to-node TLS settings are read from the certificate, key and CA files", () => {
    expect(read(fullSet())).toEqual({
      cert: `c${pem}`,
      key: "key",
      authorities: pem,
      trustsAnyServer: false,
      serverName: "name",
      verifiesClients: true,
      commonName: null,
    });
    expect(read(fullSet(), { ...config, caCertFile: null }).authorities).toBeNull();
  });

  test.each([
    [
      { ...config, certFile: "x" },
      "failed to start node mux: failed to create node-to-node mux: cannot create cert monitor: open x: no such file or directory",
    ],
    [
      { ...config, keyFile: "x" },
      "failed to start node mux: failed to create node-to-node mux: cannot create cert monitor: open x: no such file or directory",
    ],
    [
      { ...config, caCertFile: "x" },
      "failed to create Raft dialer: failed to create TLS config for Raft dialer: open x: no such file or directory",
    ],
    [
      { ...config, caCertFile: "k" },
      'failed to create Raft dialer: failed to create TLS config for Raft dialer: failed to load CA certificate(s) for verification in "k"',
    ],
    [
      { ...config, certFile: "", keyFile: "" },
      "failed to create cluster client: failed to create TLS config: open : no such file or directory",
    ],
  ])("a missing or invalid node-to-node TLS file is rejected with a specific error (case %#)", (of, error) => {
    expect(readNodeTls(fullSet(), of)).toEqual({ ok: false, error });
  });

  test("swapped TLS certificate and key files are reported as swapped", () => {
    const files = fullSet();
    files.put("k", "-----BEGIN EC PRIVATE KEY-----\nAAAA\n-----END EC PRIVATE KEY-----\n");
    expect(read(files).cert).toBe(`c${pem}`);
    const swapped = readNodeTls(files, { ...config, certFile: "k", keyFile: "c" });
    const error = expect.stringMatching(/: certificate and key are swapped: k has the key, and c the certificate$/);
    expect(swapped).toEqual({ ok: false, error });
  });
});

describe("certificate renewal", () => {
  function watched(renewed: (tls: PeerTls) => void) {
    const harness = new Loopback();
    const files = fullSet();
    const output: string[] = [];
    new Certificates(files, config, read(files), harness.timers, (text) => output.push(text)).watch(renewed);
    return { harness, files, output };
  }

  test("a renewed TLS certificate and key are reloaded within seconds", async () => {
    const heard: PeerTls[] = [];
    const { harness, files } = watched((tls) => heard.push(tls));
    await harness.run(20_000);
    files.put("c", `new ${pem}`);
    files.put("k", "new key");
    await harness.run(6_000);
    await harness.run(20_000);
    expect(heard).toEqual([{ ...read(fullSet()), cert: `new ${pem}`, key: "new key" }]);
  });

  test("the previous TLS certificate stays in use while its replacement is missing or doesn't match the key", async () => {
    const heard: string[] = [];
    const { harness, files, output } = watched(({ cert, key }) => {
      if (cert.startsWith("new") !== key.startsWith("new")) throw new Error("key values mismatch");
      heard.push(key);
    });
    files.put("c", `new ${pem}`);
    await harness.run(6_000);
    files.texts.delete("c");
    await harness.run(6_000);
    expect(heard).toEqual([]);
    expect(output).toEqual([
      "failed to reload certificates: key values mismatch",
      "failed to reload certificates: open c: no such file or directory",
    ]);
    files.put("k", "new key");
    files.put("c", `new ${pem}`);
    await harness.run(6_000);
    expect(heard).toEqual(["new key"]);
  });
});
