import { expect, test } from "vitest";
import { OneServer, s1, s2 } from "./one-server.ts";

test("a follower with a long leader timeout, as a guest has, keeps its leader between rare messages, but not for ever", () => {
  const follower = new OneServer({ voters: [s2], nonVoters: [s1], options: { leaderTimeoutTicksMin: 600 } });
  expect(follower.append(s2, 1, [0, 0], []).tick(599).raft.leader).toBe(s2);
  expect(follower.tick(601).raft.leader).toBe(null);
});
