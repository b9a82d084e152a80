import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Child, runtimes } from "./child.ts";
import { type StoreServers, StoreServices } from "./store-servers.ts";
import { readVerdicts } from "./verdicts.ts";

const services = new StoreServices();
let servers: StoreServers;
beforeAll(async () => {
  servers = await services.open();
}, 900_000);
afterAll(() => services.close());

describe.each(runtimes)("object stores on %s", (runtime) => {
  test("the directory, S3, GCS and SFTP stores pass all object store contract cases", async () => {
    const child = new Child(runtime, "fixture.ts", [runtime, "object stores", JSON.stringify(servers)]);
    await child.ended;
    const verdicts = readVerdicts(child.out);
    for (const { name, error } of verdicts) expect.soft(error, name).toBeNull();
    expect(verdicts.length).toBeGreaterThan(0);
  });
});
