import { expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import {
  encodeSettings,
  firstSettings,
  type SettingsChange,
  type SettingsEntry,
} from "../../../../src/core/storage/log/mod.ts";
import { SettingsHistory } from "../../../../src/core/storage/threads/settings-history.ts";

const entry = (index: number, change: SettingsChange): SettingsEntry => ({
  index: logIndex(index),
  term: term(1),
  body: encodeSettings(firstSettings, change),
});

test("cluster settings take effect when their entry commits, and watchers are notified of each change", () => {
  const history = new SettingsHistory([entry(3, { capture: true }), entry(7, { capture: false })], logIndex(5));
  expect([history.current.capture, history.isSettled]).toEqual([{ since: 3 }, false]);
  const seen: unknown[] = [];
  const unwatch = history.watch(() => seen.push(history.current.capture));
  history.commit(logIndex(6));
  expect(seen).toEqual([]);
  history.commit(logIndex(7));
  history.logged([entry(8, { capture: true })]);
  history.commit(logIndex(9));
  expect([seen, history.isSettled]).toEqual([[null, { since: 8 }], true]);
  unwatch();
  history.restart(null);
  expect([seen.length, history.current]).toEqual([2, firstSettings]);
});

test("a settings entry that is truncated from the log never takes effect", () => {
  const history = new SettingsHistory([], logIndex(5));
  history.logged([entry(6, { capture: true }), entry(8, { capture: false })]);
  history.cut(logIndex(7));
  history.commit(logIndex(9));
  expect(history.current.capture).toEqual({ since: 6 });
});
