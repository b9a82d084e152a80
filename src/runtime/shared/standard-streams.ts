/** Standard output and standard error: written synchronously by commands, and through queues by a node. */
import { Buffer } from "node:buffer";
import fs from "node:fs";
import process from "node:process";
import { codeOf, logLine, messageOf } from "../../core/base/mod.ts";
import type { Process } from "../../core/ports/mod.ts";
import { clock, sleep, timers } from "./clock.ts";
import { OutputQueue, type TryWrite } from "./output-queue.ts";
import { descriptorWriter, isTerminal, type StandardStream, windowsConsole } from "./stream-writers.ts";

/** Returns a writer that never blocks, or null if the runtime has none on this system. */
export type StreamWriter = (stream: StandardStream) => TryWrite | null;

type StandardStreams = Pick<
  Process,
  "writeOut" | "writeError" | "hasErrorTerminal" | "sendOut" | "writeLog" | "droppedLogLines"
> & { flush(): void };

/** How long a command waits for the reader of its errors, if the descriptor doesn't block. */
const errorWaitMsMax = 1000;
/** Windows may report a closed pipe as EOF. */
const readerGoneCodes = ["EPIPE", "ECONNRESET", "EOF"];

export function createStandardStreams(streamWriter: StreamWriter): StandardStreams {
  // Created on first use, because most applications never see a line from the library.
  const queues = new Map<StandardStream, OutputQueue>();
  const queueOf = (stream: StandardStream): OutputQueue => {
    const queue = queues.getOrInsertComputed(stream, () => createQueue(writerOf(stream, streamWriter)));
    return queue;
  };
  let out: OutputQueue | undefined;
  return {
    writeOut(text) {
      const error = writeAll(1, text, Number.POSITIVE_INFINITY);
      if (error === null || readerGoneCodes.includes(codeOf(error))) return error === null;
      writeAll(2, `fatal: can't write to standard output: ${messageOf(error)}\n`, errorWaitMsMax);
      return process.exit(1);
    },
    writeError: (text) => void writeAll(2, text, errorWaitMsMax),
    hasErrorTerminal: () => isTerminal(2),
    sendOut(text, signal) {
      // Two queues for one pipe, as after `2>&1`, could write into each other's lines.
      out ??= queueOf(areStreamsSame() ? 2 : 1);
      return out.send(text, signal);
    },
    writeLog: (line) => queueOf(2).log(line),
    droppedLogLines: () => queues.get(2)?.droppedLines ?? 0,
    flush() {
      for (const stream of [2, 1] as const) queues.get(stream)?.flush();
    },
  };
}

function createQueue(tryWrite: TryWrite): OutputQueue {
  return new OutputQueue({
    tryWrite,
    clock,
    timers,
    sleep,
    lossLine: (count) =>
      logLine(clock.nowMs(), "quolite", `dropped log lines that standard error did not accept count=${count}`),
    atExit(flush) {
      process.on("exit", flush);
      return () => void process.off("exit", flush);
    },
  });
}

function writerOf(stream: StandardStream, streamWriter: StreamWriter): TryWrite {
  const converting = windowsConsole(stream);
  if (converting !== null)
    return (bytes) => {
      converting.write(Buffer.from(bytes).toString());
      return bytes.length;
    };
  try {
    return streamWriter(stream) ?? descriptorWriter(stream);
  } catch {
    // The descriptor is closed, or a sandbox forbids what the runtime's writer needs.
    return descriptorWriter(stream);
  }
}

function areStreamsSame(): boolean {
  if (process.platform !== "linux") return false;
  try {
    const out = fs.fstatSync(1);
    const error = fs.fstatSync(2);
    return out.dev === error.dev && out.ino === error.ino;
  } catch {
    return false;
  }
}

/** Writes synchronously to a standard stream, and returns the error that stopped it, or null. A pipe may stay full for `waitMsMax`. */
function writeAll(stream: StandardStream, text: string, waitMsMax: number): unknown {
  const converting = windowsConsole(stream);
  if (converting !== null) {
    converting.write(text);
    return null;
  }
  let bytes = Buffer.from(text);
  let waitedMs = 0;
  while (bytes.length > 0) {
    try {
      bytes = bytes.subarray(fs.writeSync(stream, bytes));
    } catch (error) {
      if (codeOf(error) !== "EAGAIN" || waitedMs >= waitMsMax) return error;
      const pauseMs = waitedMs < 100 ? 1 : 10;
      sleep(pauseMs);
      waitedMs += pauseMs;
    }
  }
  return null;
}
