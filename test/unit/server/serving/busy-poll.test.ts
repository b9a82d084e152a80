import { beforeEach, describe, expect, test } from "vitest";
import type { ConnectionInfo, HttpApp, HttpRequest, HttpResponse } from "../../../../src/core/ports/mod.ts";
import { BusyPoll } from "../../../../src/core/server/serving/busy-poll.ts";

const request: HttpRequest = {
  method: "GET",
  url: "http://localhost/",
  headers: { get: () => null },
  body: null,
  arrayBuffer: async () => new ArrayBuffer(0),
};
const connection: ConnectionInfo = { isClosed: () => false, remoteAddress: "" };
const answer: HttpResponse = { status: 200, headers: {}, body: null };
const appOf = (fastPath: HttpApp["fastPath"]): HttpApp => ({ fastPath, fetch: () => new Response() });

let nowMs: number;
let soon: (() => void)[];
let app: HttpApp;

/** Counts the event loop ticks until it sleeps. Each takes 0.1 ms. */
function turns(most = 100): number {
  let count = 0;
  for (; soon.length > 0 && count < most; count++) {
    nowMs += 0.1;
    for (const run of soon.splice(0)) run();
  }
  return count;
}

beforeEach(() => {
  nowMs = 0;
  soon = [];
  const clock = { nowMs: () => 0, monotonicMs: () => nowMs };
  app = new BusyPoll({ clock, timers: { soon: (run) => soon.push(run) } }).around(appOf(() => answer));
});

describe("busy polling after a response", () => {
  test("the main thread busy-polls briefly after a response, and continues while requests keep arriving", () => {
    for (let asked = 0; asked < 1000; asked++) {
      expect(app.fastPath(request, connection)).toBe(answer);
      expect(turns(1)).toBe(1);
    }
    expect(turns()).toBeLessThan(5);
  });

  test("the main thread almost stops busy polling when no requests arrive during the polls", () => {
    let awake = 0;
    for (let asked = 0; asked < 10_000; asked++) {
      app.fastPath(request, connection);
      awake += turns();
      nowMs += 10;
    }
    expect(awake).toBeGreaterThan(0);
    expect(awake).toBeLessThan(100);
  });

  test("the main thread doesn't busy-poll while a request is still pending", async () => {
    let end = (_: HttpResponse): void => undefined;
    const clock = { nowMs: () => 0, monotonicMs: () => nowMs };
    const slow = new BusyPoll({ clock, timers: { soon: (run) => soon.push(run) } }).around(
      appOf(
        () =>
          new Promise((resolve) => {
            end = resolve;
          }),
      ),
    );
    const answered = slow.fastPath(request, connection);
    expect(turns()).toBe(0);
    end(answer);
    expect(await answered).toBe(answer);
    expect(turns()).toBeGreaterThan(0);
  });
});
