import { Reservation } from "../../base/mod.ts";
import { delay } from "../../ports/mod.ts";
import { ProtobufOutput } from "../../sql/results/mod.ts";
import { protobufResultBytesMax, requestBytesMax } from "./message-limits.ts";
import { protobufToJsonInPieces } from "./protobuf-decoder.ts";
import { jsonToProtobufInPieces, writeDelimited } from "./protobuf-encoder.ts";
import { cursorEntry, cursorRequest, cursorResponse, pipelineRequest, pipelineResponse } from "./protobuf-schema.ts";
import { bufferResponse, cursorEnd, ResponseText, responseTooLarge } from "./response-text.ts";
import { errorResponse, type SubmitBody, submitBody } from "./submit-hrana.ts";

const messageHeaders = { "Content-Type": "application/x-protobuf" } as const;
const messagesHeaders = { "Content-Type": "application/octet-stream" } as const;

const chunkBytesMin = 64 * 1024;

/**
 * Runs the requests in a protobuf body by converting them to the equivalent JSON. Errors are JSON.
 *
 * This way threads, sessions and peers handle only one format. The conversion takes about 5 % of the processor time of a point read
 * or a single insert, and about a fifth of a batch of 100 inserts. Saving that time would take a second summarizer and a second parser.
 */
export const submitProtobuf: SubmitBody = async (format, body, access, context) => {
  const { config, bodyMemory } = context;
  const bytesMax = Math.min(config.bodyBytesMax, requestBytesMax);
  const message = format === "cursor" ? cursorRequest : pipelineRequest;
  const pause = (): Promise<void> => delay(config.timers, 0);
  const request = await protobufToJsonInPieces(message, body, bytesMax, pause);
  if (!request.ok) return errorResponse(400, request.error);
  const response = await submitBody(format, request.value, access, context, true);
  if (response.status !== 200) return response;
  if (format === "cursor")
    return { status: 200, headers: messagesHeaders, body: entriesOf(new ResponseText(response.body)) };
  const memory = new Reservation(bodyMemory, access.parameters.database);
  try {
    const json = await bufferResponse(response.body, memory, protobufResultBytesMax);
    if (json === null) {
      const { message: text, code } = responseTooLarge(request.value);
      return errorResponse(400, text, code);
    }
    return { status: 200, headers: messageHeaders, body: await jsonToProtobufInPieces(pipelineResponse, json, pause) };
  } finally {
    memory.resize(0);
  }
};

/** Converts the lines of a cursor into messages. */
function entriesOf(lines: ResponseText): ReadableStream<Uint8Array> {
  let message = cursorResponse;
  return new ReadableStream({
    async pull(controller) {
      const output = new ProtobufOutput();
      let line = await lines.line();
      for (; line !== null && !line.startsWith(cursorEnd); line = await lines.line()) {
        writeDelimited(output, message, JSON.parse(line));
        message = cursorEntry;
        if (output.length >= chunkBytesMin) break;
      }
      if (output.length > 0) controller.enqueue(output.take());
      if (line === null || line.startsWith(cursorEnd)) controller.close();
    },
    cancel: () => lines.cancel(),
  });
}
