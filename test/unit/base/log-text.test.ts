import { expect, test } from "vitest";
import { withoutQuotedValues, withoutSecrets } from "../../../src/core/base/log-text.ts";

test.each([
  [`near "'hunter2'": syntax error`, "near ?: syntax error"],
  [`unrecognized token: "'hunter2, 'x')"`, "unrecognized token: ?"],
  ["bad JSON path: 'hunter2'", "bad JSON path: ?"],
  ["UNIQUE constraint failed: users.email", "UNIQUE constraint failed: users.email"],
  ["can't write to the leader's disk", "can't write to the leader's disk"],
])("the SQL error %s is logged as %s", (message, logged) => {
  expect(withoutQuotedValues(message)).toBe(logged);
});

test.each([
  ["http://ada:p@ss@etcd:2379/v3 answered 500", "http://REDACTED@etcd:2379/v3 answered 500"],
  ["http://etcd:2379/v3 answered ada@example.com", "http://etcd:2379/v3 answered ada@example.com"],
  ["sftp://ada@host:22/dir", "sftp://ada@host:22/dir"],
])("the log hides a URL's password: %s", (text, logged) => {
  expect(withoutSecrets(text)).toBe(logged);
});
