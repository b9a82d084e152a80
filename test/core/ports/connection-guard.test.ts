import { expect, test, vi } from "vitest";
import { ConnectionGuard } from "../../../src/runtime/http/connection-guard.ts";

test("a client keeps its connection as long as it reads one long answer", () => {
  let look = (): void => undefined;
  const after = (_delayMs: number, run: () => void) => {
    look = run;
    return () => undefined;
  };
  const bytes = 100_000_000;
  const socket = {
    ...{ bytesRead: 0, bytesWritten: bytes, writableLength: bytes, readableEnded: false, destroyed: false },
    ...{ destroy: vi.fn(), destroySoon: vi.fn(), end: vi.fn(), once: vi.fn() },
    _handle: { writeQueueSize: bytes },
  };
  new ConnectionGuard(
    { headerBytesMax: 10, connectionsMax: 10, headMsMax: 0, idleMsMax: 0 },
    { after, soon: () => undefined },
  ).connected(socket);
  for (let seconds = 0; seconds < 20; seconds++) {
    socket._handle.writeQueueSize -= 1_000;
    look();
  }
  expect(socket.destroy).not.toHaveBeenCalled();
  for (let seconds = 0; seconds < 5; seconds++) look();
  expect(socket.destroy).toHaveBeenCalledOnce();
});

test("a connection is not idle until its last answer has left", () => {
  const socket = {
    ...{ bytesRead: 0, bytesWritten: 9, writableLength: 9, readableEnded: false, destroyed: false },
    ...{ destroy: vi.fn(), destroySoon: vi.fn(), end: vi.fn(), once: vi.fn() },
  };
  const guard = new ConnectionGuard(
    { headerBytesMax: 10, connectionsMax: 10, headMsMax: 0, idleMsMax: 0 },
    { after: () => () => undefined, soon: () => undefined },
  );
  guard.connected(socket);
  guard.closeIdle();
  expect([guard.underWay(), socket.destroySoon.mock.calls.length]).toEqual([1, 0]);
  socket.writableLength = 0;
  guard.closeIdle();
  expect([guard.underWay(), socket.destroySoon.mock.calls.length]).toEqual([0, 1]);
});
