/** The requests by which reader threads try an outbox's writes on the copy. */
import { done, failed, type Outcome } from "../../base/mod.ts";
import { housekeeper, internalOptions } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { formatOfPart, joinBatch } from "../../sql/request/mod.ts";
import { type GivenOptions, optionsOf } from "../../sql/results/mod.ts";
import type { ExtendResult, Overlay } from "../../storage/work/mod.ts";
import type { LocalStatements } from "../marks/mod.ts";

const compileMsMax = 1_000;
const decoder = new TextDecoder();

/** The options with which a hub runs these writes, which all have the same format. No mark is read or written. */
function optionsFor(
  bodies: readonly Uint8Array[],
  more: Pick<GivenOptions, "database" | "dbTimeoutMs"> = {},
): ReturnType<typeof internalOptions> {
  const format = formatOfPart(bodies[0]?.[0]);
  const outbox = { file: "", account: "", after: 0, isLastTry: false, format };
  return internalOptions("none", optionsOf({ ...more, transaction: true, isStrict: format === "json", outbox }));
}

/** Resolves to why a write doesn't compile against the copy. Resolves to null if it does, or if the copy can't tell now. */
export async function compileWarning(
  local: LocalStatements,
  body: Uint8Array,
  database: string | undefined,
): Promise<string | null> {
  const requestOptions = optionsFor([body], { database, dbTimeoutMs: compileMsMax });
  const reply = await local.statements({ kind: kinds.compile, body: joinBatch([body]), requestOptions }, housekeeper);
  return reply.type === "json" && reply.failure === null ? decoder.decode(reply.body) || null : null;
}

/** `failed`: one of the writes has run out of time or memory, or has aborted SQLite, and all are undone. */
export type ExtendReply = ExtendResult | { readonly type: "failed"; readonly error: string };

/** Runs writes on an overlay. Fails if the node can't do that now. */
export async function extendOverlay(
  local: LocalStatements,
  overlay: Overlay,
  bodies: readonly Uint8Array[],
): Promise<Outcome<ExtendReply>> {
  const work = { kind: kinds.extend, body: joinBatch(bodies), requestOptions: optionsFor(bodies), overlay };
  const reply = await local.statements(work, housekeeper);
  if (reply.type !== "json") return failed("message" in reply ? reply.message : reply.type);
  if (reply.failure !== null) return done({ type: "failed", error: reply.failure.message });
  return done(JSON.parse(decoder.decode(reply.body)));
}
