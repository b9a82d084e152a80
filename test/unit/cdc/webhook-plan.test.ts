import { describe, expect, test } from "vitest";
import { done, failed } from "../../../src/core/base/mod.ts";
import { parseWebhookPlan } from "../../../src/core/cdc/webhook-plan.ts";

const files: Readonly<Record<string, string>> = {
  "cdc.json": `{"endpoint": "https://hooks.local/cdc", "service_id": "orders-eu", "table_filter": "^(orders|items)$",
    "max_batch_size": 100, "max_batch_delay": 250000000, "transmit_retry_policy": 1, "transmit_max_retries": 8,
    "tls": {"ca_cert_file": "ca.pem", "server_name": "hooks"}}`,
  "ca.pem": "an authority",
};
const parse = (value: string, ignored: (member: string) => void = () => {}) =>
  parseWebhookPlan(value, {
    ignored,
    read: (path) => (files[path] === undefined ? failed(`open ${path}: no such file or directory`) : done(files[path])),
    basicHeader: (name, password) => `${name}/${password}`,
  });
const planOf = (value: string) => {
  const plan = parse(value);
  if (!plan.ok) throw new Error(plan.error);
  return plan.value;
};

describe("-cdc-config", () => {
  test("-cdc-config accepts a file in rqlite's format", () => {
    expect(planOf("cdc.json")).toEqual({
      endpoint: {
        ...{ type: "http", name: "https://hooks.local", url: "https://hooks.local/cdc", authorization: null },
        tls: { cert: null, key: null, authorities: "an authority", trustsAnyServer: false, serverName: "hooks" },
      },
      serviceId: "orders-eu",
      rowIdsOnly: false,
      tables: /^(orders|items)$/u,
      batchCommitsMax: 100,
      batchDelayMs: 250,
      savePositionMs: 1_000,
      retries: {
        timeout: { of: "silence", limitMs: 5_000 },
        attemptsMax: 8,
        isExponential: true,
        pauseMsMin: 1_000,
        pauseMsMax: 30_000,
      },
    });
  });

  test("-cdc-config reports unknown keys", () => {
    const ignored: string[] = [];
    const value = `{"endpoint": "stdout", "comment": "for the warehouse", "tls": {"Server": "a", "key_file": ""}, "service_id": "a"}`;
    expect(parse(value, (member) => ignored.push(member)).ok).toBe(true);
    expect(ignored.sort()).toEqual(["comment"]);
    ignored.length = 0;
    parse(value.replace("stdout", "http://hooks.local"), (member) => ignored.push(member));
    expect(ignored.sort()).toEqual(["comment", "tls.server"]);
  });

  test.each([
    "tables",
    "tabel_filter",
    "tableFilter",
    "tabl_filtr",
    "filter",
    "rowids_only",
    "exclude",
    "db",
    "Columns",
  ])("-cdc-config refuses the unknown key %s, which may be meant to limit what is sent", (key) => {
    expect(parse(JSON.stringify({ endpoint: "stdout", [key]: "items" }))).toEqual({
      ok: false,
      error: expect.stringMatching(new RegExp(`^unknown member "${key}", .* "table_filter"`, "i")),
    });
  });

  test("-cdc-config accepts a bare endpoint, and shows only its scheme and host", () => {
    expect(planOf("stdout").endpoint).toEqual({ type: "stdout", name: "stdout" });
    expect(planOf("http://bob:a%3Ab%ff@hooks.local:8080/x?y=1").endpoint).toEqual({
      ...{ type: "http", name: "http://hooks.local:8080", url: "http://hooks.local:8080/x?y=1" },
      ...{ authorization: "bob/a:b%ff", tls: null },
    });
  });

  test.each([
    [`"max_batch_delay": "1m30s"`, { batchDelayMs: 90_000 }],
    [`"max_batch_delay": -1, "max_batch_size": 0`, { batchDelayMs: 200, batchCommitsMax: 10 }],
    [`"transmit_retry_policy": "ExponentialRetryPolicy"`, { retries: { isExponential: true } }],
    [
      `"transmit_retry_policy": "linear", "transmit_max_retries": -1`,
      { retries: { isExponential: false, attemptsMax: Number.POSITIVE_INFINITY } },
    ],
    [`"transmit_retry_policy": 7, "transmit_max_retries": null`, { retries: { isExponential: false } }],
    [`"table_filter": "(?i)^items"`, { tables: /^items/iu }],
    [`"Service_ID": "a", "row_ids_only": true`, { serviceId: "a", rowIdsOnly: true }],
  ])("-cdc-config accepts inline JSON with %s", (members, expected) => {
    expect(planOf(` {"endpoint": "STDOUT", ${members}}`)).toMatchObject(expected);
  });

  test.each([
    ["missing.json", "open missing.json: no such file or directory"],
    ["{", expect.stringContaining("JSON")],
    ["{}", '"endpoint" is missing'],
    [`{"endpoint": "ftp://x"}`, 'cdc: unsupported scheme "ftp"'],
    [`{"endpoint": "stdout", "table_filter": "("}`, expect.stringMatching(/^invalid regexp "\(": /)],
    [`{"endpoint": "stdout", "transmit_retry_policy": "never"}`, 'unknown transmit_retry_policy "never"'],
    [`{"endpoint": "stdout", "transmit_timeout": "5"}`, 'time: missing unit in duration "5"'],
    [
      `{"endpoint": "http://x", "tls": {"cert_file": "ca.pem"}}`,
      'tls: "cert_file" and "key_file" must be set together',
    ],
    [`{"endpoint": "http://x", "tls": {"ca_cert_file": "no.pem"}}`, "tls: open no.pem: no such file or directory"],
  ])("the invalid -cdc-config value %s is rejected with a reason", (value, reason) => {
    const plan = parse(value);
    expect(plan.ok ? "" : plan.error).toEqual(reason);
  });
});
