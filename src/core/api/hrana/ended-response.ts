/**
 * A client can't tell a response that breaks off from a network failure, so it would repeat a read that an administrator has ended.
 * Hrana has no way to fail a result that was partly sent. We therefore complete the JSON, and add a second `results` or `result`,
 * which replaces the first in `JSON.parse`. For parsers that keep the first, the unfinished list ends with a string, which is neither
 * a row nor a result, so that it can't pass for a success.
 *
 * The open brackets are derived from the first request, which is the one that has rows in `quolite/client`, so no rows have to be
 * scanned. If the response has stopped elsewhere, the JSON may be invalid, which is a failure too.
 *
 * A response of `/v1/execute` has no place for an error that clients would read, so its `result` becomes null.
 */
import { isError, protocolTexts } from "../../base/mod.ts";
import { plainFailure } from "../../sql/results/mod.ts";

const failure = plainFailure(protocolTexts.ended);
const rowEnd = 0x5d;

/** How the response to a batch begins, and what follows the result of an ended request. */
const forms = {
  pipeline: {
    batchHead: '{"base_url":null,"results":[{"type":"ok","response":{"type":"batch"',
    tail: `}}],"results":[{"type":"error","error":${JSON.stringify(failure)}}],"baton":null}`,
  },
  single: {
    batchHead: '{"result":{"step_results"',
    tail: `,"result":null,"error":${JSON.stringify(failure)}}`,
  },
} as const;

/** Passes streamed JSON on to a client, and ends it with the error if an administrator ends the request. */
export function reportingEnd(body: ReadableStream<Uint8Array>, format: keyof typeof forms): ReadableStream<Uint8Array> {
  const { batchHead, tail } = forms[format];
  const reader = body.getReader();
  let isBatch: boolean | null = null;
  let isAfterRow = false;
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    try {
      const { done, value } = await reader.read();
      if (done) return controller.close();
      isBatch ??= new TextDecoder().decode(value.subarray(0, batchHead.length)) === batchHead;
      isAfterRow = value.at(-1) === rowEnd;
      controller.enqueue(value);
    } catch (error) {
      if (isBatch === null || !(isError(error) && error.message.endsWith(protocolTexts.ended))) throw error;
      const brackets = isBatch && isAfterRow ? "]}]}" : "]}";
      controller.enqueue(new TextEncoder().encode(`,"${failure.message}"${brackets}${tail}`));
      controller.close();
    }
  };
  return new ReadableStream({ pull, cancel: (reason) => reader.cancel(reason) }, { highWaterMark: 0 });
}
