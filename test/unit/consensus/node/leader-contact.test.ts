import { describe, expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { LeaderContact } from "../../../../src/core/consensus/node/node-reads.ts";

/** Receives a message of the leader with entries up to `newest`, while `readable` is the last readable index. */
function hear(contact: LeaderContact, nowMs: number, newest: number, readable: number): void {
  contact.messageReceived(nowMs, logIndex(newest), logIndex(readable));
}

describe("read freshness", () => {
  test("a read with freshness 0 is never stale, a negative freshness always is, and a positive one needs leader contact", () => {
    const contact = new LeaderContact();
    expect(contact.lastMs).toBeNull();
    expect([0, -1, 1000].map((freshnessMs) => contact.isStale(50, freshnessMs, false))).toEqual([false, true, true]);
    hear(contact, 100, 5, 5);
    expect(contact.lastMs).toBe(100);
    expect([0, -1, 1000].map((freshnessMs) => contact.isStale(150, freshnessMs, false))).toEqual([false, true, false]);
  });

  test("read freshness is measured from the leader's last message", () => {
    const contact = new LeaderContact();
    hear(contact, 100, 5, 5);
    expect([contact.isStale(1100, 1000, false), contact.isStale(1101, 1000, false)]).toEqual([false, true]);
  });

  test("strict read freshness is measured from the arrival of the oldest entry that is not yet readable", () => {
    const contact = new LeaderContact();
    hear(contact, 100, 7, 5);
    hear(contact, 900, 8, 5);
    expect([contact.isStale(1101, 1000, true), contact.isStale(1101, 1000, false)]).toEqual([true, false]);
    contact.readable(logIndex(7));
    expect([contact.isStale(1101, 1000, true), contact.isStale(1900, 1000, true)]).toEqual([false, false]);
    hear(contact, 1900, 8, 7);
    expect(contact.isStale(1901, 1000, true)).toBe(true);
    contact.readable(logIndex(8));
    expect(contact.isStale(1901, 1000, true)).toBe(false);
  });

  test("a strict freshness check measures from the oldest unapplied log entry even when hundreds are pending", () => {
    const contact = new LeaderContact();
    for (let index = 1; index <= 200; index++) hear(contact, index, index, 0);
    expect(contact.isStale(201, 199, true)).toBe(true);
    contact.readable(logIndex(200));
    expect(contact.isStale(201, 199, true)).toBe(false);
  });
});
