import { expect, test } from "vitest";
import { exposureOf } from "../../../src/core/server/peer-security.ts";
import { configOf } from "../../support/config-fixture.ts";

test.each([
  ["-http-addr=[::1]:4001", null],
  ["-http-addr=db:4001", "db:4001"],
  ["-raft-addr=:4002 -raft-adv-addr=db:4002", ":4002"],
  ["-http-addr=db:4001 -raft-addr=db:4002", "db:4001 or db:4002"],
  ["-http-addr=db:4001 -auth=users.json", null],
  ["-http-addr=db:4001 -http-cert=c -http-key=k", "db:4001"],
  ["-http-addr=db:4001 -raft-addr=db:4002 -http-cert=c -http-key=k -http-verify-client", "db:4002"],
  ["-raft-addr=db:4002 -node-cert=c -node-key=k -node-verify-client", null],
])("with %s, the refused addresses are: %s", (flags, exposed) => {
  expect(exposureOf(configOf(flags.split(" ")), "quolite", [])).toEqual(
    exposed === null
      ? { type: "protected" }
      : { type: "refused", message: expect.stringMatching(`reach ${exposed} could .* -without-cluster-key`) },
  );
});

test("-without-cluster-key and the name rqlited allow a public address, with a warning", () => {
  const allowed = { type: "allowed", message: expect.stringContaining("warning: anyone who can reach db:4001 can") };
  expect(exposureOf(configOf(["-http-addr=db:4001"]), "rqlited", [])).toEqual(allowed);
  expect(exposureOf(configOf(["-http-addr=db:4001", "-without-cluster-key"]), "quolite", [])).toEqual(allowed);
});
