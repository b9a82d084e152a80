import { isJsonObject } from "../../base/mod.ts";
import { delay } from "../../ports/mod.ts";
import { ProtobufOutput } from "../../sql/results/mod.ts";
import { AnswerText, cursorEnd, responseTooLarge } from "./answer-text.ts";
import { HeldMemory } from "./held-memory.ts";
import { protobufResultBytesMax, requestBytesMax } from "./message-limits.ts";
import { protobufToJsonInPieces } from "./protobuf-decoder.ts";
import { jsonToProtobuf, writeDelimited } from "./protobuf-encoder.ts";
import {
  cursorEntry,
  cursorRequest,
  cursorResponse,
  pipelineRequest,
  pipelineResponse,
  resultRows,
} from "./protobuf-schema.ts";
import { errorAnswer, type HranaContext, type SubmitBody, submitBody } from "./submit-hrana.ts";

const messageHeaders = { "Content-Type": "application/x-protobuf" } as const;
const messagesHeaders = { "Content-Type": "application/octet-stream" } as const;

const chunkBytesMin = 64 * 1024;
/** Number of rows that are encoded at a time: some 20 ms for short ones. */
const pieceRows = 2_000;

/**
 * Runs the requests in a protobuf body as those of the JSON that means the same. Errors are JSON.
 *
 * So threads, sessions and other nodes know one form of a request. The conversion takes 3 to 4 % of the processor time of a point read
 * or a lone insert, and 14 to 20 % of a batch of 100 inserts. To save it takes a second reader of outlines and a second parser.
 */
export const submitProtobuf: SubmitBody = async (format, body, access, context) => {
  const { config, bodyMemory } = context;
  const bytesMax = Math.min(config.bodyBytesMax, requestBytesMax);
  const message = format === "cursor" ? cursorRequest : pipelineRequest;
  const request = await protobufToJsonInPieces(message, body, bytesMax, () => delay(config.timers, 0));
  if (!request.ok) return errorAnswer(400, request.error);
  const answer = await submitBody(format, request.value, access, context, true);
  if (answer.status !== 200) return answer;
  if (format === "cursor")
    return { status: 200, headers: messagesHeaders, body: entriesOf(new AnswerText(answer.body)) };
  const memory = new HeldMemory(bodyMemory);
  try {
    const json = await new AnswerText(answer.body).whole(memory.upTo(protobufResultBytesMax));
    if (json === null) {
      const { message: text, code } = responseTooLarge(request.value);
      return errorAnswer(400, text, code);
    }
    const response: unknown = JSON.parse(json);
    await encodeRows(response, config.timers);
    return { status: 200, headers: messageHeaders, body: jsonToProtobuf(pipelineResponse, response) };
  } finally {
    memory.release();
  }
};

/** Encodes the rows of long results in place, which come as JSON from a session or another node. It pauses between pieces of them, so that others don't wait. */
async function encodeRows(json: unknown, timers: HranaContext["config"]["timers"]): Promise<void> {
  if (Array.isArray(json)) {
    for (const item of json) await encodeRows(item, timers);
    return;
  }
  if (!isJsonObject(json)) return;
  const { rows } = json;
  if (!Array.isArray(rows)) {
    for (const name of ["results", "response", "result", "step_results"]) await encodeRows(json[name], timers);
    return;
  }
  if (rows.length <= pieceRows) return;
  const pieces: Uint8Array[] = [];
  for (let from = 0; from < rows.length; from += pieceRows) {
    pieces.push(jsonToProtobuf(resultRows, { rows: rows.slice(from, from + pieceRows) }));
    await delay(timers, 0);
  }
  Object.assign(json, { rows: pieces });
}

/** Converts the lines of a cursor into messages. */
function entriesOf(lines: AnswerText): ReadableStream<Uint8Array> {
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
