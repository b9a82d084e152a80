import { expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { ClusterState } from "../../../../src/core/consensus/node/mod.ts";
import { noConfiguration } from "../../../../src/core/consensus/raft/mod.ts";
import type { LocalReply } from "../../../../src/core/requests/local/mod.ts";
import { NamedDatabases } from "../../../../src/core/server/answers/mod.ts";
import { encodeSettings, firstSettings } from "../../../../src/core/storage/log/mod.ts";
import { SettingsHistory } from "../../../../src/core/storage/threads/mod.ts";
import { VirtualTime } from "../../backup/log/virtual-time.ts";

const self = nodeId("n1");
const answer = (needsSweep: boolean): LocalReply => ({
  type: "json",
  body: new TextEncoder().encode(JSON.stringify({ needsSweep })),
  failed: false,
  statements: 0,
});

test("a leader sweeps until nothing is left: when it is elected, after an order, and again after a failure", async () => {
  const [time, cluster] = [new VirtualTime(), new ClusterState(self, noConfiguration)];
  const history = new SettingsHistory([], logIndex(0));
  const replies: LocalReply[] = [
    answer(true),
    { type: "error", message: "the disk is full" },
    ...[true, false, false].map(answer),
  ];
  const onlyFrees: boolean[] = [];
  const statements = ({ body }: { body: Uint8Array }): LocalReply =>
    replies[onlyFrees.push(JSON.parse(new TextDecoder().decode(body)).onlyFrees) - 1] ?? answer(true);
  const context = {
    host: { cluster, store: { settings: history } },
    local: { statements, namedLoads: { keys: [] } },
    settings: history,
    closing: new AbortController().signal,
  };
  const databases = new NamedDatabases(context as never, { submit: () => ({ type: "not-open" }) }, time);
  const sweepsAfter = (ms: number): Promise<number> => time.pass(ms).then(() => onlyFrees.length);

  cluster.setRole({ type: "tell-role", role: "leader", term: term(2), leader: self, ticking: true });
  expect(await sweepsAfter(60_000)).toBe(0);
  // The settings of a former leader are committed only now.
  history.logged([{ index: logIndex(1), term: term(1), body: encodeSettings(firstSettings, { databases: true }) }]);
  history.commit(logIndex(1));
  expect([await sweepsAfter(1_000), await sweepsAfter(60_000)]).toEqual([2, 5]);
  expect(onlyFrees).toEqual([false, false, true, true, false]);
  databases.ordered(answer(false));
  expect(await sweepsAfter(1_000)).toBe(5);
  databases.ordered(answer(true));
  const paced = await sweepsAfter(100);
  expect([paced > 5, paced <= 15]).toEqual([true, true]);
  cluster.setRole({ type: "tell-role", role: "follower", term: term(3), leader: null, ticking: true });
  expect(await sweepsAfter(60_000)).toBe(paced);
});
