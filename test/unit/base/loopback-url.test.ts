import { expect, test } from "vitest";
import { isLoopbackUrl } from "../../../src/core/base/mod.ts";

test.each([
  ["localhost", true],
  ["LocalHost:4001", true],
  ["ada:secret@localhost", true],
  ["127.0.0.1:4001", true],
  ["127.255.0.9", true],
  ["127.1", true],
  ["[::1]:4001", true],
  ["[0:0:0:0:0:0:0:1]", true],
  ["[::ffff:127.0.0.1]", true],
  ["[::FFFF:7F01:2]", true],
  ["localhost.", false],
  ["db.localhost", false],
  ["localhost.test", false],
  ["mylocalhost", false],
  ["localhost@far.test", false],
  ["far.test/localhost", false],
  ["127.0.0.1.test", false],
  ["128.0.0.1", false],
  ["10.127.0.1", false],
  ["0.0.0.0", false],
  ["[::]", false],
  ["[::11]", false],
  ["[1::1]", false],
  ["[::ffff:10.0.0.1]", false],
  ["[::ffff:7f:1]", false],
  ["127.0.0.256", false],
])("the host %s is loopback: %s", (host, verdict) => {
  expect([isLoopbackUrl(`http://${host}/`), isLoopbackUrl(`https://${host}`)]).toEqual([verdict, verdict]);
});
