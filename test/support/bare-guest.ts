/** Guests without a database, which speak the real protocol from the test's process. */
import { onTestFinished } from "vitest";
import { createHasher, logIndex, term } from "../../src/core/base/mod.ts";
import { HubConnection } from "../../src/core/peers/transport/mod.ts";
import { abilities, type GuestHello } from "../../src/core/peers/wire/mod.ts";
import { ports } from "../../src/runtime/node/ports.ts";
import type { MemberProcess } from "./cluster-process.ts";
import { asAdmin } from "./secured-cluster.ts";

const guestPorts = { ...ports, hasher: await createHasher() };
const timeoutMs = 60_000;

export const guestSecret = async (hub: MemberProcess, name: string, terms: object = {}): Promise<string> =>
  (await asAdmin(hub, `/tokens/${name}`, { perms: ["replicate"], ...terms })).secret;

/** Resolves once the hub has admitted or refused the guest, which then keeps asking for its first copy and never fetches it. */
export async function bareGuest(
  hub: MemberProcess,
  secret: string,
  hello: Partial<GuestHello> = {},
): Promise<HubConnection> {
  const connection = new HubConnection(guestPorts, {
    hello: { secret, version: "v9.9.9", abilities, ...hello },
    dial: (events) => ports.dialHub({ url: hub.url.replace("http", "ws"), authorities: null, timeoutMs }, events),
    arriving: () => {},
    ended: () => {},
  });
  const position = { clusterId: null, currentTerm: term(0), index: logIndex(0), term: term(0), checksum: 0n };
  const follow = () => connection.call("follow", { ...position, state: "ready" }, { timeoutMs });
  const keepalive = setInterval(follow, 5_000);
  onTestFinished(() => {
    clearInterval(keepalive);
    connection.close("the test is over");
  });
  await follow();
  return connection;
}
