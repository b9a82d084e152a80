import { delay } from "../../ports/mod.ts";
import { ProtobufOutput } from "../../sql/results/mod.ts";
import { BodyShare } from "../http/mod.ts";
import { AnswerText, cursorEnd, responseTooLarge } from "./answer-text.ts";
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
import { errorAnswer, type SubmitBody, submitBody } from "./submit-hrana.ts";

const messageHeaders = { "Content-Type": "application/x-protobuf" } as const;
const messagesHeaders = { "Content-Type": "application/octet-stream" } as const;

const chunkBytesMin = 64 * 1024;
/** Number of rows that are encoded at a time: some 20 ms for short ones. */
const pieceRows = 2_000;

/**
 * Runs the requests in a protobuf body as those of the JSON that means the same. Errors are JSON.
 *
 * So threads, sessions and other nodes know one form of a request. The conversion takes 3 to 4 % of the processor time of a point read
 * or a lone insert, and 14 to 20 % of a batch of 100 inserts. Saving that time would take a second reader of outlines and a second parser.
 */
export const submitProtobuf: SubmitBody = async (format, body, access, context) => {
  const { config, bodyMemory } = context;
  const bytesMax = Math.min(config.bodyBytesMax, requestBytesMax);
  const message = format === "cursor" ? cursorRequest : pipelineRequest;
  const pause = (): Promise<void> => delay(config.timers, 0);
  const request = await protobufToJsonInPieces(message, body, bytesMax, pause);
  if (!request.ok) return errorAnswer(400, request.error);
  const answer = await submitBody(format, request.value, access, context, true);
  if (answer.status !== 200) return answer;
  if (format === "cursor")
    return { status: 200, headers: messagesHeaders, body: entriesOf(new AnswerText(answer.body)) };
  const memory = new BodyShare(bodyMemory);
  try {
    const json = await new AnswerText(answer.body).whole(memory, protobufResultBytesMax);
    if (json === null) {
      const { message: text, code } = responseTooLarge(request.value);
      return errorAnswer(400, text, code);
    }
    const response: PipelineResponse = JSON.parse(json);
    await encodeRows(response, pause);
    return { status: 200, headers: messageHeaders, body: jsonToProtobuf(pipelineResponse, response) };
  } finally {
    memory.shrink(0);
  }
};

type Result = { rows?: readonly unknown[]; readonly step_results?: readonly (Result | null)[] };
type PipelineResponse = { readonly results: readonly { readonly response?: { readonly result?: Result } }[] };

/** Encodes long lists of rows in place, and pauses between pieces. Such rows come as JSON from a session or another node. */
async function encodeRows({ results }: PipelineResponse, pause: () => Promise<void>): Promise<void> {
  const outer = results.map(({ response }) => response?.result ?? null);
  for (const result of outer.flatMap((each) => each?.step_results ?? [each])) {
    if (result?.rows === undefined || result.rows.length <= pieceRows) continue;
    const pieces: Uint8Array[] = [];
    for (let from = 0; from < result.rows.length; from += pieceRows) {
      pieces.push(jsonToProtobuf(resultRows, { rows: result.rows.slice(from, from + pieceRows) }));
      await pause();
    }
    result.rows = pieces;
  }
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
