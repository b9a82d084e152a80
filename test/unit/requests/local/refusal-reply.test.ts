import { expect, test } from "vitest";
import { actionMapping } from "../../../../src/core/requests/forwarding/leader-replies.ts";
import { refusalReply } from "../../../../src/core/requests/local/mod.ts";
import { failureOfText } from "../../../../src/core/sql/results/mod.ts";

test.each([
  ["stopping", "UNAVAILABLE"],
  ["enqueue-timeout", "UNAVAILABLE"],
  ["gone", "FAILED"],
] as const)(
  'a request rejected as "%s" gets rqlite\'s status 500 and the code %s, also through a follower',
  (reason, code) => {
    const reply = refusalReply(reason);
    expect(reply).toMatchObject({ status: 500, code });
    expect(actionMapping.refused(failureOfText(reply.message))).toEqual(reply);
  },
);
