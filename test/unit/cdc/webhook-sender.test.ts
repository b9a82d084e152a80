import { expect, test } from "vitest";
import { done } from "../../../src/core/base/mod.ts";
import { parseWebhookPlan } from "../../../src/core/cdc/webhook-plan.ts";
import { WebhookSender } from "../../../src/core/cdc/webhook-sender.ts";
import type { HttpClientRequest } from "../../../src/core/ports/mod.ts";
import { VirtualTime } from "./virtual-time.ts";

type Redirect = readonly [status: number, location: string | null];

const { signal } = new AbortController();
const body = Uint8Array.of(1, 2, 3);

/** Sends a batch once, to receivers that answer with these redirects and then with 200. */
async function send(redirects: readonly Redirect[], url = "https://u:p@a.test/hooks/in") {
  const tls = { cert_file: "cert", key_file: "key", ca_cert_file: "ca", server_name: "name" };
  const config = JSON.stringify({ endpoint: url, tls, transmit_max_retries: 1 });
  const plan = parseWebhookPlan(config, { read: done, basicHeader: () => "Basic x", ignored: () => {} });
  if (!plan.ok) throw new Error(plan.error);
  const requests: HttpClientRequest[] = [];
  const request = async (sent: HttpClientRequest) => {
    const [status, location] = redirects[requests.push(sent) - 1] ?? [200, null];
    const headers = new Map(location === null ? [] : [["location", location]]);
    return { status, statusText: "", headers, body: new Blob([]).stream() };
  };
  const time = new VirtualTime();
  const ports = { clock: time, timers: time, httpClient: { request }, log: { log() {} }, sendOut: async () => true };
  const counters = {
    ...{ batcher_events_write: 0, batcher_writes: 0, dropped_failed_to_send: 0, num_bytes_tx: 0 },
    ...{ num_events_tx_failed: 0, num_events_tx_ok: 0, retries: 0 },
  };
  const sender = new WebhookSender(plan.value.endpoint, plan.value.retries, ports, counters);
  await sender.send({ body, events: 1 } as Parameters<WebhookSender["send"]>[0], signal, signal);
  return { requests, fault: sender.fault };
}

test("the webhook posts its batch again after 307 and 308, with credentials only until it leaves the origin", async () => {
  const { requests, fault } = await send([
    [307, "new path?q#part"],
    [308, "https://A.test:443/b"],
    [307, "//x:y@a.test:8443/c"],
    [308, "https://a.test/d"],
  ]);
  expect(fault).toBeNull();
  const own = ["Basic x", "cert", "key", "name"];
  const none = [undefined, null, null, null];
  expect(
    requests.map(({ url, headers, tls }) => [url, headers.Authorization, tls?.cert, tls?.key, tls?.serverName]),
  ).toEqual([
    ["https://a.test/hooks/in", ...own],
    ["https://a.test/hooks/new%20path?q", ...own],
    ["https://a.test/b", ...own],
    ["https://a.test:8443/c", ...none],
    ["https://a.test/d", ...none],
  ]);
  for (const request of requests) expect(request).toMatchObject({ method: "POST", body, tls: { authorities: "ca" } });
});

test.each([
  [301, "/secret", "only the redirects 307 and 308 keep the request's body"],
  [302, "/secret", "only the redirects 307 and 308 keep the request's body"],
  [303, "/secret", "only the redirects 307 and 308 keep the request's body"],
  [307, "http://a.test/secret", "changes would go to http://a.test without encryption"],
  [308, "ftp://a.test/secret", "its location is not an HTTP or HTTPS URL"],
  [308, "https://[secret", "its location is not an HTTP or HTTPS URL"],
])("the webhook doesn't follow %i to %s", async (status, location, reason) => {
  const { requests, fault } = await send([[status, location]]);
  expect(fault).toBe(`the response has the status ${status}, but ${reason}: configure the final URL`);
  expect(requests.length).toBe(1);
});

test("the webhook doesn't return to plain HTTP once a redirect has led to HTTPS", async () => {
  const { fault } = await send(
    [
      [308, "https://a.test/"],
      [307, "http://a.test/"],
    ],
    "http://a.test/",
  );
  expect(fault).toMatch(/^the response has the status 307, .* without encryption/);
});

test("a redirect without a location is a failure", async () => {
  expect((await send([[307, null]])).fault).toBe("the response has the status 307");
});

test.each([
  [9, null],
  [10, "stopped after 10 redirects: configure the final URL"],
])("an attempt that meets %i redirects sends ten requests", async (length, expected) => {
  const { requests, fault } = await send(Array.from({ length }, (): Redirect => [307, "/again"]));
  expect([requests.length, fault]).toEqual([10, expected]);
});
