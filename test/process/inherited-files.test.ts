// @module-tag gate
import { spawnSync } from "node:child_process";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../support/free-port.ts";
import { compiledProgram } from "./compiled-program.ts";
import { workspace } from "./node-fixture.ts";

test("the executable reads a file that it has inherited as a descriptor", async () => {
  const home = workspace();
  const users = join(home, "users.json");
  writeFileSync(users, "no JSON");
  const addresses = [`-http-addr=localhost:${await freePort()}`, `-raft-addr=localhost:${await freePort()}`];
  const descriptor = openSync(users, "r");
  const { stderr } = spawnSync(compiledProgram, [...addresses, "-auth=/dev/fd/3", join(home, "data")], {
    stdio: ["ignore", "ignore", "pipe", descriptor],
    encoding: "utf8",
    timeout: 60_000,
  });
  closeSync(descriptor);
  expect(stderr).toContain("/dev/fd/3: JSON syntax error");
});
