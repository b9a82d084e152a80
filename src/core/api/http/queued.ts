import { endOfTurn, type HttpRequest } from "../../ports/mod.ts";
import { choiceOf } from "../../sql/results/mod.ts";
import { type Answer, refusalAnswer } from "./answers.ts";
import { type Bytes, useBody } from "./body.ts";
import type { RouteContext } from "./context.ts";
import { emptyEnvelope } from "./envelope.ts";
import { bodyFaultAnswer } from "./statements.ts";

/** Puts the statements of a body into the queue (`/db/execute?queue`). They run later, in a batch with others. */
export function enqueueBody(request: HttpRequest, context: RouteContext): Answer | Promise<Answer> {
  const { config, bodyMemory } = context;
  const startedMs = context.parameters.timings ? config.clock.monotonicMs() : 0;
  return useBody(request, config.bodyBytesMax, bodyMemory, context.parameters.database, (body) =>
    body.ok ? enqueue(body.value, startedMs, context) : bodyFaultAnswer(body.error, config),
  );
}

async function enqueue(body: Bytes, startedMs: number, context: RouteContext): Promise<Answer> {
  const { service, config, parameters, caller } = context;
  const { wait, noleader, timeoutMs, timings, pretty } = parameters;
  const choice = choiceOf(parameters.terms.execute.options);
  const reply = await service.enqueue({ body, wait, noleader, timeoutMs, ...choice }, caller);
  // An answer between two requests would wake the client each time. That costs 64 clients a tenth of their rate on Node.
  await endOfTurn(config.timers);
  const elapsedMs = timings ? config.clock.monotonicMs() - startedMs : null;
  switch (reply.type) {
    case "queued":
      return envelope(emptyEnvelope(reply.error, elapsedMs, pretty, reply.sequenceNumber));
    case "error":
      return envelope(emptyEnvelope(reply.message, elapsedMs, pretty));
    default:
      return refusalAnswer(reply, { status: 503, message: "leader not found" }, context);
  }
}

const noHeaders = {};
const envelope = (body: string): Answer => ({ status: 200, headers: noHeaders, body });
