import { expect, test, vi } from "vitest";
import { BackupTask } from "../../../../src/core/requests/local/backup-task.ts";
import { HostDouble } from "./host-double.ts";

/** Starts a backup whose first chunk has been read. */
async function begunBackup() {
  const host = new HostDouble();
  const stop = vi.spyOn(host.pool, "stop");
  const connection = { isClosed: () => false, remoteAddress: "client" };
  const task = new BackupTask(host, { format: "binary", vacuum: false, tables: [] }, connection, () => undefined);
  const replied = task.run("weak");
  task.read();
  task.result({ type: "stream", body: Uint8Array.of(1) });
  const reply = await replied;
  if (reply.type !== "stream") throw new Error(`expected a stream, found ${reply.type}`);
  const reader = reply.body.getReader();
  await reader.read();
  let nowMs = 0;
  const pass = async (seconds: number, checkMs = 500): Promise<void> => {
    await new Promise((resolve) => setImmediate(resolve));
    for (let leftMs = seconds * 1000; leftMs > 0; leftMs -= checkMs) {
      nowMs += checkMs;
      task.checkTime(nowMs);
    }
  };
  return { task, reader, pass, stop };
}

test("a backup that produces nothing for a minute fails and stops its read", async () => {
  const { reader, pass, stop } = await begunBackup();
  const waiting = reader.read();
  await pass(59);
  expect(stop).not.toHaveBeenCalled();
  await pass(5);
  await expect(waiting).rejects.toThrow("no progress for 60 s");
  expect(stop).toHaveBeenCalledOnce();
});

test("a backup waits for a slow client", async () => {
  const { task, reader, pass } = await begunBackup();
  await pass(3_600);
  task.end();
  expect((await reader.read()).done).toBe(true);
});

test("an empty chunk of a backup counts as progress, and resets its stall timeout", async () => {
  const { task, reader, pass } = await begunBackup();
  for (let chunk = 0; chunk < 3; chunk++) {
    const waiting = reader.read();
    await pass(50);
    task.chunk(new Uint8Array(0));
    expect((await waiting).done).toBe(false);
  }
});

test("a backup doesn't time out because the process was suspended", async () => {
  const { task, reader, pass } = await begunBackup();
  const waiting = reader.read();
  await pass(3_600, 3_600_000);
  task.end();
  expect((await waiting).done).toBe(true);
});
