import { expect, test } from "vitest";
import { boundAddress } from "../../../src/core/server/bound-address.ts";

test.each([
  ["localhost", "127.0.0.1:4001"],
  ["", "[::]:4001"],
  ["0.0.0.0", "[::]:4001"],
  ["::1", "[::1]:4001"],
  ["10.0.0.1", "10.0.0.1:4001"],
])("the bind host %j is reported as the address %s", (host, bound) => {
  expect(boundAddress({ text: "", host, port: 4001 }, 4001)).toBe(bound);
});
