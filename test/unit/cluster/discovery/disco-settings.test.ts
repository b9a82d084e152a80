import { expect, test } from "vitest";
import { DiscoveryHarness } from "./discovery-harness.ts";

test.each([
  ["etcd-kv", { Endpoints: ["etcd.test:1"] }, { url: "http://etcd.test:1/v3/kv/range" }],
  ["consul-kv", { ADDRESS: "consul.test:1/" }, { url: "http://consul.test:1/v1/kv/rqlite/leader" }],
  ["consul-kv", { Basic_Auth: { Username: "a", Password: "b" } }, { headers: { Authorization: "Basic YTpi" } }],
  ["consul-kv", { Scheme: "https", TLS_Config: { CA_PEM: btoa("ca") } }, { tls: { authorities: "ca" } }],
])("%s discovery reads configuration keys case-insensitively: %j", async (mode, settings, request) => {
  const harness = new DiscoveryHarness();
  expect(await harness.firstRequest(mode, settings)).toMatchObject(request);
  expect(harness.output).toEqual([]);
});

test("dns discovery reads configuration keys case-insensitively", async () => {
  const addresses = await new DiscoveryHarness().open("dns", { Name: "nodes.test", PORT: 7 });
  expect(addresses.status()).toMatchObject({ name: "nodes.test", port: 7 });
});

test.each([
  ["etcd-kv", { endpoint: "a" }, "endpoint"],
  ["dns", { nmae: "a" }, "nmae"],
  ["consul-kv", { tls_config: { cafile: "a" } }, "tls_config.cafile"],
  ["consul-kv", { basic_auth: { user: "a" } }, "basic_auth.user"],
])("%s discovery logs the misspelled key in %j", async (mode, settings, name) => {
  const harness = new DiscoveryHarness();
  await harness.open(mode, settings);
  expect(harness.output).toEqual([`member "${name}" of -disco-config is ignored`]);
});

test.each([
  ["etcd-kv", "/etc/disco.json", "open /etc/disco.json: no such file or directory"],
  ["etcd-kv", "[]", "expected a JSON object, found an array"],
  ["etcd-kv", { username: 1 }, '"username": expected a string, found a number'],
  ["consul-kv", { token_file: "/token" }, "open /token: no such file or directory"],
  ["consul-kv", { scheme: "https", tls_config: { ca_file: "/ca" } }, "open /ca: no such file or directory"],
  ["consul-kv", { scheme: "https", tls_config: { ca_path: "/cas" } }, "there are no certificates in /cas"],
  ["consul-kv", { scheme: "https", tls_config: { ca_pem: "-----BEGIN" } }, '"ca_pem" is not base64'],
  ["consul-kv", { tls_config: true }, '"tls_config": expected an object, found a boolean'],
])("%s discovery rejects the configuration %j", async (mode, settings, reason) => {
  await expect(new DiscoveryHarness().open(mode, settings)).rejects.toThrow(`error reading disco config: ${reason}`);
});

test("the discovery configuration can come from a file or an environment variable", async () => {
  for (const settings of ["/disco.json", "$DISCO"]) {
    const harness = new DiscoveryHarness();
    harness.env.DISCO = '{"endpoints": ["etcd.test:1"]}';
    harness.put("/disco.json", harness.env.DISCO);
    expect((await harness.firstRequest("etcd-kv", settings))?.url).toBe("http://etcd.test:1/v3/kv/range");
  }
});

test("Consul discovery falls back to the CONSUL_* environment variables for omitted settings", async () => {
  const harness = new DiscoveryHarness();
  for (const name of ["ca", "cert", "key"]) harness.put(`/${name}`, name);
  Object.assign(harness.env, {
    CONSUL_HTTP_ADDR: "https://consul.test:8501/",
    CONSUL_CACERT: "/ca",
    CONSUL_CLIENT_CERT: "/cert",
    CONSUL_CLIENT_KEY: "/key",
    CONSUL_HTTP_SSL_VERIFY: "false",
    CONSUL_TLS_SERVER_NAME: "server.test",
    CONSUL_HTTP_AUTH: "a:b:c",
  });
  expect(await harness.firstRequest("consul-kv", { tls_config: { cert_pem: btoa("own") } })).toMatchObject({
    url: "https://consul.test:8501/v1/kv/rqlite/leader",
    headers: { Authorization: `Basic ${btoa("a:b:c")}` },
    tls: { authorities: "ca", cert: "own", key: "key", trustsAnyServer: true, serverName: "server.test" },
  });
});

test("Consul discovery loads all CA certificates in the directory CONSUL_CAPATH", async () => {
  const harness = new DiscoveryHarness();
  harness.files.makeDir("/cas");
  for (const name of ["a", "b"]) harness.put(`/cas/${name}`, name);
  Object.assign(harness.env, { CONSUL_CAPATH: "/cas", CONSUL_HTTP_SSL: "true" });
  expect((await harness.firstRequest("consul-kv"))?.tls).toMatchObject({ authorities: "a\nb", trustsAnyServer: false });
});

test("Consul discovery without TLS doesn't read certificate files", async () => {
  const harness = new DiscoveryHarness();
  harness.env.CONSUL_CACERT = "/missing";
  expect((await harness.firstRequest("consul-kv"))?.tls).toBeNull();
});
