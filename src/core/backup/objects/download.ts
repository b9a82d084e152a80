import { delay, HttpClientError } from "../../ports/mod.ts";
import { isTransient } from "./exchange.ts";
import type { ByteRange, StorePorts } from "./object-store.ts";

/** Idle timeout for a download. */
const silenceMsMax = 60_000;
/** Maximum number of consecutive interruptions without progress. */
const failuresMax = 8;
const pauseMs = 1_000;

/** The rest of an object, starting at some offset. */
export interface Opened {
  readonly body: ReadableStream<Uint8Array>;
  /** Identifies this version of the object, so that a resumed download can't mix two versions. */
  readonly version: string;
}

/** Opens an object, at `version` if part of it was already read. Returns null if there is no such object or version. */
type OpenObject = (range: ByteRange | null, version: string | null) => Promise<Opened | null>;

/** Reads an object, resuming from the last byte after an interruption. */
export async function download(
  ports: StorePorts,
  range: ByteRange | null,
  signal: AbortSignal,
  open: OpenObject,
): Promise<ReadableStream<Uint8Array> | null> {
  const first = await open(range, null);
  if (first === null) return null;
  const { version } = first;
  let reader = first.body.getReader();
  let position = range?.from ?? 0;
  let failures = 0;
  const resume = async (error: unknown): Promise<void> => {
    if (signal.aborted || !isTransient(error) || ++failures > failuresMax) throw error;
    await delay(ports.timers, pauseMs, signal);
    const rest = await open({ from: position, to: range?.to ?? null }, version);
    if (rest === null) throw new Error("the object was replaced during its download");
    reader = rest.body.getReader();
  };
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        for (;;) {
          try {
            const { done, value } = await unlessSilent(ports, reader);
            if (done) return controller.close();
            failures = 0;
            position += value.length;
            return controller.enqueue(value);
          } catch (error) {
            await resume(error);
          }
        }
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}

type ReadResult = Awaited<ReturnType<ReadableStreamDefaultReader<Uint8Array>["read"]>>;

/** Reads a chunk. Rejects if none comes in time. */
async function unlessSilent(
  { timers }: StorePorts,
  reader: ReadableStreamDefaultReader<Uint8Array>,
): Promise<ReadResult> {
  let cancel = (): void => {};
  const silence = new Promise<never>((_, reject) => {
    cancel = timers.after(silenceMsMax, () => reject(new HttpClientError("timeout", "i/o timeout")));
  });
  try {
    return await Promise.race([reader.read(), silence]);
  } catch (error) {
    reader.cancel().catch(() => undefined);
    throw error;
  } finally {
    cancel();
  }
}
