import { describe, expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { FrameHistory } from "../../../../src/core/storage/threads/frame-history.ts";
import { entryFrames } from "./pool-harness.ts";

describe("the history of page locations", () => {
  const base = { index: logIndex(2), file: "db.sqlite", pageSize: 4096, pageCount: 2 };
  const indexes = (history: FrameHistory, since: number): number[] =>
    history.since(logIndex(since)).map(({ index }) => index);

  test("the list of page locations for reader threads exposes only committed log entries", () => {
    const history = new FrameHistory(base, 2n, [entryFrames(3), entryFrames(5)]);
    expect(indexes(history, 0)).toEqual([]);
    expect([history.newest, history.shape.checksum]).toEqual([2, 2n]);
    history.commit(logIndex(4));
    expect(indexes(history, 0)).toEqual([3]);
    history.ahead.logged(null, [entryFrames(6)]);
    history.commit(logIndex(9));
    expect(indexes(history, 3)).toEqual([5, 6]);
    expect(history.newest).toBe(9);
    expect([history.shape.pageCount, history.shape.checksum]).toEqual([6, 6n]);
  });

  test("the list of page locations for reader threads drops checkpointed entries, but keeps the database's size and checksum", () => {
    const history = new FrameHistory(base, 2n, [entryFrames(3), entryFrames(5)]);
    history.commit(logIndex(5));
    history.dropThrough({ ...base, index: logIndex(3), pageCount: 3 });
    expect(indexes(history, 0)).toEqual([5]);
    history.dropThrough({ ...base, index: logIndex(5), pageCount: 5 });
    expect([history.shape.pageCount, history.shape.checksum]).toEqual([5, 5n]);
    history.dropThrough({ ...base, index: logIndex(7), pageCount: 5 });
    expect(history.shape.checksum).toBe(5n);
  });
});
