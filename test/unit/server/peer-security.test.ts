import { expect, test } from "vitest";
import { exposureWarning } from "../../../src/core/server/peer-security.ts";
import { configOf } from "../../support/config-fixture.ts";

test.each([
  ["-http-addr=[::1]:4001", null],
  ["-http-addr=db:4001", "db:4001"],
  ["-http-addr=db:4001 -raft-addr=db:4002", "db:4001 or db:4002"],
  ["-http-addr=db:4001 -auth=users.json", null],
  ["-http-addr=db:4001 -http-cert=c -http-key=k", "db:4001"],
  ["-http-addr=db:4001 -raft-addr=db:4002 -http-cert=c -http-key=k -http-verify-client", "db:4002"],
  ["-raft-addr=db:4002 -node-cert=c -node-key=k -node-verify-client", null],
])("with %s, the addresses reported as reachable without authentication are: %s", (flags, exposed) => {
  expect(exposureWarning(configOf(flags.split(" ")))).toEqual(
    exposed && expect.stringContaining(`reach ${exposed} can`),
  );
});
