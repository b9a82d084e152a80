/** Locks over HTTP, for quolite and for etcd. As a program, `lock-clients.ts SYSTEM URL NAME TTL` holds one until it is killed. */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";

const retryMs = 20;
const timeoutMs = 60_000;

/** Sends a request until it succeeds, and returns the answer. */
export async function post<T>(url: string, body: object, headers: Record<string, string> = {}): Promise<T> {
  const signal = AbortSignal.timeout(timeoutMs);
  for (;;) {
    const request = { method: "POST", headers, body: JSON.stringify(body), signal };
    const response = await fetch(url, request).catch(() => null);
    const text = (await response?.text()) ?? "no answer";
    if (response?.ok) return JSON.parse(text);
    if (signal.aborted || (response !== null && response.status < 500)) throw new Error(`${url}: ${text}`);
    await pause(retryMs);
  }
}

/** Waits for a lock. Returns the function that renews it. */
type Acquire = (url: string, name: string, ttlSeconds: number) => Promise<() => Promise<unknown>>;

export const acquire: Readonly<Record<"quolite" | "etcd", Acquire>> = {
  async quolite(url, name, ttlSeconds) {
    const terms = { name, ttl: `${ttlSeconds}s` };
    const { id } = await post<{ id: number }>(`${url}/db/leases?wait=60s`, terms, { "Idempotency-Key": randomUUID() });
    return () => post(`${url}/db/leases/${id}`, {});
  },
  async etcd(url, name, ttlSeconds) {
    const lease = await post<Record<"ID" | "TTL", string>>(`${url}/v3/lease/grant`, { TTL: ttlSeconds });
    if (Number(lease.TTL) !== ttlSeconds) throw new Error(`etcd has raised the TTL to ${lease.TTL} s`);
    await post(`${url}/v3/lock/lock`, { name: btoa(name), lease: lease.ID });
    return () => post(`${url}/v3/lease/keepalive`, { ID: lease.ID });
  },
};

if (import.meta.main) {
  const [system, url = "", name = "", ttl] = process.argv.slice(2);
  const renew = await acquire[system === "etcd" ? "etcd" : "quolite"](url, name, Number(ttl));
  for (;;) {
    await renew();
    console.log("renewed");
    await pause((Number(ttl) * 1000) / 3);
  }
}
