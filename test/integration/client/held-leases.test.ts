import { expect, test, vi } from "vitest";
import { failure } from "../../../src/core/client/calls/failure.ts";
import { HeldLeases } from "../../../src/core/client/held-leases.ts";
import { ports } from "../../support/this-runtime.ts";

test("acquiring a lock retries while the cluster is unavailable, unless its wait time has expired", async () => {
  const acquire = (options: object) => {
    const lease = vi.fn().mockRejectedValueOnce(failure("UNAVAILABLE", "no node can answer")).mockResolvedValue(7);
    return new HeldLeases(ports).acquire({ lease } as never, "a", options);
  };
  await expect(acquire({ wait: "0s" })).rejects.toMatchObject({ code: "UNAVAILABLE" });
  const lock = await acquire({});
  await lock.release();
  expect(lock.id).toBe(7);
});
