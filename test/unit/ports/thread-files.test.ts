import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { FileError, ThreadFiles, type WorkerHandle, type Workers } from "../../../src/core/ports/mod.ts";
import { startFilesWorker } from "../../../src/core/ports/thread-files.ts";
import { files as realFiles } from "../../../src/runtime/shared/mod.ts";

/** Runs the thread's program in this thread. `answers` false: the disk has hung. */
class FilesThread implements Workers {
  started = 0;
  answers = true;
  idle = (): void => undefined;
  #exit: (error: string | null) => void = () => undefined;

  start(_role: string, _data: unknown, events: Parameters<Workers["start"]>[2]): WorkerHandle {
    this.started++;
    this.#exit = events.exit;
    const run = startFilesWorker(realFiles, (answer) => queueMicrotask(() => events.message(answer)));
    return {
      post: (message) => this.answers && run(message as Parameters<typeof run>[0]),
      terminate: () => events.exit(null),
    };
  }

  fail(reason: string): void {
    this.#exit(reason);
  }
}

function filesIn(thread: FilesThread) {
  const timers = {
    after: (_delayMs: number, run: () => void) => {
      thread.idle = run;
      return () => (thread.idle = () => undefined);
    },
    soon: () => undefined,
  };
  return new ThreadFiles({ workers: thread, timers }).files;
}

function workspace(): string {
  const dir = mkdtempSync(join(tmpdir(), "quolite-files-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

test("file I/O runs in a worker thread, which exits when it is idle and no file is open", async () => {
  const thread = new FilesThread();
  const files = filesIn(thread);
  const path = join(workspace(), "a");
  const file = await files.open(path, "create");
  await Promise.all([file.call("writeAt", new Uint8Array([1, 2, 3]), 0), file.call("dataSync")]);
  expect([...(await file.readAt(100, 1))]).toEqual([2, 3]);
  thread.idle();
  expect(await file.call("sizeBytes")).toBe(3);
  await file.call("close");
  await expect(file.call("sizeBytes")).rejects.toThrow("the file is closed");
  thread.idle();
  expect(await files.call("exists", path)).toBe(true);
  expect(thread.started).toBe(2);
});

test("errors from the file I/O thread keep their code, and its exit fails pending calls", async () => {
  const thread = new FilesThread();
  const files = filesIn(thread);
  const missing = files.open(join(workspace(), "missing"), "read");
  await expect(missing).rejects.toThrow(FileError);
  await expect(missing).rejects.toMatchObject({ code: "ENOENT" });
  thread.answers = false;
  const hung = files.call("list", "/");
  thread.fail("killed");
  await expect(hung).rejects.toThrow("the thread for files has ended: killed");
});
