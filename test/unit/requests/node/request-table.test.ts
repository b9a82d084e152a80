import { expect, test } from "vitest";
import type { ConnectionInfo } from "../../../../src/core/ports/mod.ts";
import { Task } from "../../../../src/core/requests/local/task.ts";
import { RequestTable } from "../../../../src/core/requests/node/request-table.ts";
import { CancelTokenPool } from "../../../../src/core/storage/threads/cancel-tokens.ts";

class TestTask extends Task {
  readonly ends: string[] = [];
  unreadMs = 0;
  refused(): void {}
  cancel(): void {
    this.ends.push("cancelled");
  }
  nodeFailed(reason: string): void {
    this.ends.push(reason);
  }
  override idleMs(): number {
    return this.unreadMs;
  }
}

class TestConnection implements ConnectionInfo {
  readonly remoteAddress = "client";
  isGone = false;
  isClosed = (): boolean => this.isGone;
}

const forever = Number.POSITIVE_INFINITY;

function tableWith(connection: ConnectionInfo | null) {
  const tokens = new CancelTokenPool();
  const table = new RequestTable(tokens);
  const task = new TestTask(connection);
  if (!table.add(task)) throw new Error("there is a cancel token for the first request");
  return { tokens, table, task };
}

test("a running request holds a cancellation token until it is unregistered, and unregistering it twice is harmless", () => {
  const { tokens, table, task } = tableWith(null);
  expect([table.size, table.has(task), table.get(task.id), tokens.inUse]).toEqual([1, true, task, 1]);
  table.remove(task);
  table.remove(task);
  expect([table.size, table.has(task), table.get(task.id), tokens.inUse]).toEqual([0, false, undefined, 0]);
});

test("a named database may use half of the free request slots, and the default database all of them", () => {
  const table = new RequestTable(new CancelTokenPool());
  const fill = (database?: string): readonly TestTask[] =>
    Array.from({ length: 20_000 }, () => new TestTask(null, database)).filter((task) => table.add(task));
  const loud = fill("a");
  expect([loud.length, fill("b").length, fill().length]).toEqual([8_192, 4_096, 4_096]);
  for (const task of [...loud, ...loud]) table.remove(task);
  expect(fill("a").length).toBe(4_096);
});

test("a disconnected client's request is cancelled by the second periodic check for abandoned requests, not the first", () => {
  const connection = new TestConnection();
  const { table, task } = tableWith(connection);
  connection.isGone = true;
  table.cancelAbandoned(0, forever);
  expect(task.ends).toEqual([]);
  table.cancelAbandoned(0, forever);
  expect(task.ends).toEqual(["cancelled"]);
});

test("a request whose client reads none of the response is cancelled only after the idle timeout", () => {
  const { table, task } = tableWith(new TestConnection());
  task.unreadMs = 500;
  table.cancelAbandoned(0, forever);
  table.cancelAbandoned(0, 501);
  expect(task.ends).toEqual([]);
  table.cancelAbandoned(0, 500);
  expect(task.ends).toEqual(["cancelled"]);
});
