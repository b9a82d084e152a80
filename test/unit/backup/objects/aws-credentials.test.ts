import { expect, test } from "vitest";
import { openStoreUrl } from "../../../../src/core/backup/objects/mod.ts";
import { type FindAwsKeys, unlessAborted } from "../../../../src/core/ports/mod.ts";
import { type Answer, StoreHarness, sourcesOf } from "./store-harness.ts";

const never = new AbortController().signal;
const hourMs = 3_600_000;

/** A store whose source issues the keys `K1`, `K2` and so on, each for an hour. */
function storeWith(answers: readonly Answer[], variables: Readonly<Record<string, string>> = {}, find?: FindAwsKeys) {
  const harness = new StoreHarness(answers);
  const regions: string[] = [];
  const issue: FindAwsKeys = async (region) => {
    regions.push(region);
    const expiresMs = harness.nowMs + hourMs;
    return { accessKeyId: `K${regions.length}`, secretAccessKey: "S", sessionToken: "T", expiresMs };
  };
  const sources = { ...sourcesOf(harness, variables), findAwsKeys: find ?? issue };
  const place = openStoreUrl("s3://b/p?region=eu-west-1", sources);
  if (!place.ok) throw new Error(place.error);
  const usedKeys = () => harness.asked.map(({ headers }) => /Credential=(\w+)/.exec(headers.authorization ?? "")?.[1]);
  return { harness, regions, usedKeys, remove: () => place.value.store.remove(["x"], never) };
}

test("AWS keys in the environment win over a profile, and no other source is asked", async () => {
  const variables = { AWS_ACCESS_KEY_ID: "AK", AWS_SECRET_ACCESS_KEY: "SK", AWS_SESSION_TOKEN: "E", AWS_PROFILE: "p" };
  const { harness, regions, usedKeys, remove } = storeWith([{}], variables);
  await remove();
  expect(usedKeys()).toEqual(["AK"]);
  expect(harness.asked[0]?.headers["x-amz-security-token"]).toBe("E");
  expect(regions).toEqual([]);
});

test("temporary AWS keys are cached, and renewed five minutes before they expire", async () => {
  const { harness, regions, usedKeys, remove } = storeWith([{}, {}, {}]);
  await remove();
  harness.nowMs += hourMs - 5 * 60_000;
  await remove();
  harness.nowMs += 1;
  await remove();
  expect(usedKeys()).toEqual(["K1", "K1", "K2"]);
  expect(regions).toEqual(["eu-west-1", "eu-west-1"]);
});

test("AWS keys that the store rejects as expired are replaced", async () => {
  const { usedKeys, remove } = storeWith([{ status: 400, body: "<Error><Code>ExpiredToken</Code></Error>" }, {}]);
  await remove();
  expect(usedKeys()).toEqual(["K1", "K2"]);
});

test("a source of AWS keys that hangs is given up after 30 seconds", async () => {
  const { harness, remove } = storeWith([], {}, (_, signal) => unlessAborted(signal, new Promise(() => undefined)));
  await expect(remove()).rejects.toThrow("no credentials for b: no response in time");
  expect(harness.pausesMs).toEqual([30_000]);
});
