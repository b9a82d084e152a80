import { expect, test } from "vitest";
import { startCluster, write } from "../../support/cluster-fixture.ts";

test("an error has the same status and code on the leader and on a follower", async () => {
  const cluster = await startCluster(["bun", "bun"]);
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  await write(leader, "CREATE TABLE t(a)");
  await fetch(`${leader.url}/databases/shop`, { method: "POST" });
  for (const { url } of [leader, follower]) {
    const post = async (path: string, body = "", headers = {}) => {
      const response = await fetch(url + path, { method: "POST", body: Buffer.from(body), headers });
      await response.arrayBuffer();
      return `${response.status} ${response.headers.get("x-quolite-error")}`;
    };
    const [key, long] = [{ "idempotency-key": url }, '["INSERT INTO t VALUES(1) RETURNING randomblob(300000)"]'];
    expect(await post("/db/execute", '["INSERT INTO missing VALUES(1)"]')).toBe("200 null");
    expect(await post("/db/execute", "[")).toBe("400 INVALID_REQUEST");
    expect(await post("/db/execute", '["PRAGMA wal_checkpoint"]')).toBe("200 FAILED");
    expect(await post("/db/execute?db=none", '["SELECT 1"]')).toBe("404 NO_SUCH_DATABASE");
    expect(await post("/db/query?timeout=soon")).toBe("400 INVALID_REQUEST");
    expect(await post("/db/execute?queue&wait", '["DELETE FROM missing"]')).toBe("200 FAILED");
    await post("/db/leases", '{"ttl":"1h","name":"job"}');
    expect(await post("/db/leases", '{"ttl":"1h","name":"job"}')).toBe("409 CONFLICT");
    expect(await post("/databases/shop")).toBe("409 CONFLICT");
    expect(await post("/db/leases/7")).toBe("404 NO_SUCH_LEASE");
    expect(await post("/tokens/app", "{}")).toBe("501 UNSUPPORTED");
    expect(await post("/db/request", long, key)).toBe("200 null");
    expect(await post("/db/request", long, key)).toBe("200 ANSWER_TOO_LONG");
    expect(await post("/db/request", '["DELETE FROM t"]', key)).toBe("422 IDEMPOTENCY_KEY_REUSED");
  }
  follower.pause();
  const lost = await fetch(`${leader.url}/db/execute?timeout=100ms`, { method: "POST", body: "DELETE FROM t" });
  expect(lost.headers.get("x-quolite-error"), await lost.text()).toBe("OUTCOME_UNKNOWN");
});
