/** The remote client with tokens that expire after a few seconds, through a follower. */
import { createPublicKey } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Transaction } from "../../../src/core/client/mod.ts";
import { open } from "../../../src/runtime/web/client.ts";
import { later, startCluster } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { keyedFlags } from "../exactly-once/keyed-calls.ts";

const lifeSeconds = 4;
/** Longer than any token lasts. */
const expiryMs = 1_000 * (lifeSeconds + 1.5);

test("the client renews expiring tokens without interrupting streams, locks, transactions or WebSockets", async () => {
  const [issuer, port] = [new TokenIssuer(), await freePort()];
  const keys = [createPublicKey(issuer.publicKey).export({ format: "jwk" })];
  const provider = createServer((_, response) => response.end(JSON.stringify({ keys })));
  await once(provider.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => provider.close().closeAllConnections());
  const claims = { iss: "https://id.test", aud: "quolite", sub: "admin" };
  const trust = [
    "-auth-jwks",
    `http://127.0.0.1:${port}/jwks`,
    "-auth-issuer",
    claims.iss,
    "-auth-audience",
    claims.aud,
  ];
  const cluster = await startCluster(["bun", "bun"], [...longRaftTimeouts, ...keyedFlags(), ...trust]);
  const { url } = await cluster.follower();
  const sent = vi.spyOn(WebSocket.prototype, "send");
  onTestFinished(() => sent.mockRestore());
  let [asked, isBanned] = [0, false];
  const token = (seconds = lifeSeconds): string =>
    issuer.header({ ...claims, exp: Math.ceil(Date.now() / 1_000) + seconds }).replace("Bearer ", "");
  const auth = async (): Promise<string> => {
    asked++;
    return token(isBanned ? -60 : lifeSeconds);
  };
  const [db, quiet] = [
    await open({ url, auth, schema: "CREATE TABLE t(n)" }),
    await open({ url, auth: () => token() }),
  ];
  onTestFinished(() => Promise.all([db.close(), quiet.close()]).then(() => undefined));
  const fixed = await open({ url, auth: token() });
  onTestFinished(() => fixed.close());
  const refused = (async () => {
    for await (const _ of fixed.changes());
  })().catch((error) => error.code);

  const [changed, counts]: [unknown[], unknown[]] = [[], []];
  const changes = db.changes({ tables: ["t"] })[Symbol.asyncIterator]();
  await changes.next();
  const streams = [
    (async () => {
      for await (const event of { [Symbol.asyncIterator]: () => changes })
        if (event.type === "commit") changed.push(...event.events.flatMap(({ after }) => after?.n ?? []));
    })(),
    (async () => {
      for await (const [row] of db.live("SELECT count(*) AS n FROM t")) counts.push(row?.n);
    })(),
  ].map((stream) => stream.catch((error) => error.code));
  const lock = await db.lock("job", { ttl: "9s" });

  // This transaction makes no call while its token expires.
  let runs = 0;
  const pausing = quiet.transaction(async (tx) => {
    runs++;
    await tx.query("SELECT 1");
    await later(expiryMs);
    return tx.query("SELECT 2 AS n");
  }, "readonly");
  // These go on until a WebSocket has had a renewed token. The first can't be replayed because of its random number.
  const [startedMs, written]: [number, number[]] = [Date.now(), []];
  const handshakes = () => new Set(sent.mock.calls.flat().filter((message) => String(message).startsWith("Bearer ")));
  const isOver = (): boolean => Date.now() > startedMs + expiryMs && handshakes().size > 1;
  const reading = db.transaction(async (tx) => {
    while (!isOver()) await tx.query("SELECT random()").then(() => later(10));
  }, "readonly");
  const insert = (tx: Transaction) => tx.execute("INSERT INTO t VALUES(?)", written.length);
  while (!isOver()) await db.transaction(insert).then(() => written.push(written.length));
  await reading;

  expect([await pausing, runs, await refused]).toEqual([[{ n: 2 }], 1, "UNAUTHORIZED"]);
  await expect.poll(() => [changed, counts.at(-1)], { timeout: 20_000 }).toEqual([written, written.length]);
  await db.batch([lock.guard]);
  expect(lock.signal.aborted).toBe(false);
  // A token is renewed after two seconds at the earliest.
  expect(asked).toBeLessThan(4 + (Date.now() - startedMs) / 2_000);
  isBanned = true;
  expect(await Promise.all(streams)).toEqual(["UNAUTHORIZED", "UNAUTHORIZED"]);
});
