import { expect, test } from "vitest";
import { ReplyCache } from "../../../../src/core/requests/transactions/reply-cache.ts";
import { cannotCollect, survivors } from "../../../support/collected.ts";

test.skipIf(cannotCollect)(
  "a transaction's cached reply doesn't hold on to the results of other requests",
  async () => {
    const cache = new ReplyCache();
    const request = Uint8Array.of(1);
    const keep = (): WeakRef<ArrayBuffer> => {
      const body = new Uint8Array(2_000_000).fill(7).subarray(100, 103);
      cache.keep("baton", null, request, Promise.resolve({ type: "json", body, failure: null }));
      return new WeakRef(body.buffer);
    };
    const results = keep();
    cache.end("baton");
    expect(await survivors([results])).toBe(0);
    expect(await cache.find("baton", null, request)).toMatchObject({ body: Uint8Array.of(7, 7, 7) });
  },
);
