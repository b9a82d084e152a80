import { expect, test, vi } from "vitest";
import { ConnectionGuard } from "../../../../src/core/server/guard/mod.ts";

test("a connection stays open while its client slowly reads a long response, and is closed once it stops reading", () => {
  let check = (): void => undefined;
  const after = (_delayMs: number, run: () => void) => {
    check = run;
    return () => undefined;
  };
  const bytes = 100_000_000;
  const socket = {
    ...{ bytesRead: 0, bytesWritten: bytes, writableLength: bytes, readableEnded: false, destroyed: false },
    ...{ destroy: vi.fn(), destroySoon: vi.fn(), end: vi.fn(), on: vi.fn() },
    _handle: { writeQueueSize: bytes },
  };
  new ConnectionGuard(
    { headerBytesMax: 10, connectionsMax: 10, headMsMax: 0, idleMsMax: 0 },
    { after, soon: () => undefined },
  ).connected(socket);
  for (let seconds = 0; seconds < 20; seconds++) {
    socket._handle.writeQueueSize -= 1_000;
    check();
  }
  expect(socket.destroy).not.toHaveBeenCalled();
  for (let seconds = 0; seconds < 5; seconds++) check();
  expect(socket.destroy).toHaveBeenCalledOnce();
});

test("a connection doesn't count as idle until its last response is flushed", () => {
  const socket = {
    ...{ bytesRead: 0, bytesWritten: 9, writableLength: 9, readableEnded: false, destroyed: false },
    ...{ destroy: vi.fn(), destroySoon: vi.fn(), end: vi.fn(), on: vi.fn() },
  };
  const guard = new ConnectionGuard(
    { headerBytesMax: 10, connectionsMax: 10, headMsMax: 0, idleMsMax: 0 },
    { after: () => () => undefined, soon: () => undefined },
  );
  guard.connected(socket);
  guard.closeIdle();
  expect([guard.inFlight(), socket.destroySoon.mock.calls.length]).toEqual([1, 0]);
  socket.writableLength = 0;
  guard.closeIdle();
  expect([guard.inFlight(), socket.destroySoon.mock.calls.length]).toEqual([0, 1]);
});

test("under memory pressure, clients that read nothing are disconnected even below the limit for unsent bytes", () => {
  const due: (() => void)[] = [];
  const after = (_delayMs: number, run: () => void) => {
    due.push(run);
    return () => undefined;
  };
  let hasRoom = true;
  const limits = { headerBytesMax: 10, connectionsMax: 10, headMsMax: 0, idleMsMax: 0, unsentBytesMax: 12e6 };
  const processMemory = { allows: () => hasRoom };
  const guard = new ConnectionGuard({ ...limits, processMemory }, { after, soon: () => undefined });
  const sockets = Array.from({ length: 3 }, () => ({
    ...{ bytesRead: 0, bytesWritten: 1e6, writableLength: 1e6, readableEnded: false, destroyed: false },
    ...{ destroy: vi.fn(), destroySoon: vi.fn(), end: vi.fn(), on: vi.fn() },
  }));
  for (const socket of sockets) {
    guard.connected(socket);
    guard.upgraded(socket, { complete: true, httpVersion: "1.1", headers: {} });
  }
  const destroyedAfterChecks = (): boolean[] => {
    for (let checks = 0; checks < 3; checks++) for (const run of due.splice(0)) run();
    return sockets.map(({ destroy }) => destroy.mock.calls.length > 0);
  };
  expect(destroyedAfterChecks()).toEqual([false, false, false]);
  hasRoom = false;
  expect(destroyedAfterChecks()).toEqual([false, true, true]);
});
