/**
 * Bun posts an array of primitives to another thread many times faster than nested objects with typed arrays. So the five messages
 * that a small replicated write exchanges with the engine threads travel as such arrays. One table describes each message for both
 * the sender and the receiver. A message with anything large, rare or unknown in it is cloned as usual, so no field can be lost.
 *
 * If you add a field to one of these messages, the type checker asks for its codec. With `rare()`, the messages that use the field are
 * cloned.
 */
import { present } from "../../core/base/mod.ts";
import type { StatementOptions } from "../../core/sql/results/mod.ts";
import type { EntryFrames } from "../../core/storage/pages/mod.ts";
import type { FromEngine, PackedResults, RunCounts, ToEngine, WriterUse } from "../../core/storage/work/mod.ts";
import {
  bigInteger,
  bytes,
  type Codec,
  FlatReader,
  list,
  numbers,
  type Primitive,
  primitive,
  rare,
  record,
} from "./flat-codecs.ts";

export type EngineMessage<Type> = Extract<ToEngine | FromEngine, { type: Type }>;

const options = record<StatementOptions>({
  transaction: primitive(),
  associative: primitive(),
  blobArray: primitive(),
  qualifyColumns: primitive(),
  exact: primitive(),
  rowsMax: primitive(),
  valueBytesMax: primitive(),
  pretty: primitive(),
  timings: primitive(),
  raftIndex: primitive(),
  dbTimeoutMs: primitive(),
  defaultTimeoutMs: primitive(),
  isUrgent: primitive(),
  keepsWriter: primitive(),
  protobufRows: primitive(),
  isStrict: primitive(),
  hasForeignKeys: primitive(),
  database: primitive(),
  isConfined: primitive(),
  earlierForeignKeys: primitive(),
  settings: rare(),
  identity: primitive(),
  tableRules: rare(),
  idempotencyKey: rare(),
  parts: rare(),
  outbox: rare(),
});

const entryFrames = record<EntryFrames>({
  index: primitive(),
  term: primitive(),
  pageSize: primitive(),
  pageCount: primitive(),
  checksum: bigInteger,
  leaderTimeMs: primitive(),
  pgnos: numbers(Uint32Array),
  segments: numbers(Uint32Array),
  positions: numbers(Float64Array),
  image: primitive(),
  beneath: rare(),
});

const counts = record<RunCounts>({
  executions: primitive(),
  execution_errors: primitive(),
  executions_force_queries: primitive(),
  execute_transactions: primitive(),
  queries: primitive(),
  query_errors: primitive(),
  query_transactions: primitive(),
  requests: primitive(),
  request_transactions: primitive(),
});

const writerUse = record<WriterUse>({ name: primitive(), ms: primitive(), requests: primitive(), share: primitive() });

const results = record<PackedResults>({
  heads: numbers(Float64Array),
  bytes,
  others: list(rare()),
  counts,
  effects: rare(),
  uses: list(writerUse),
  returned: rare(),
});

const runGroup = record<EngineMessage<"run-group">>({
  type: primitive(),
  jobId: primitive(),
  term: primitive(),
  requests: record({
    heads: numbers(Float64Array),
    bytes,
    longBodies: list(rare()),
    options: list(options),
    forwardIds: rare(),
  }),
});

const logged = record<EngineMessage<"logged">>({
  type: primitive(),
  jobId: primitive(),
  term: primitive(),
  entries: record({
    first: primitive(),
    sizes: numbers(Uint32Array),
    carriedSizes: numbers(Uint32Array),
    lastTerm: primitive(),
    images: list(rare()),
    bytes,
  }),
  answers: list(rare()),
});

const executed = record<EngineMessage<"executed">>({
  type: primitive(),
  jobId: primitive(),
  term: primitive(),
  lastIndex: primitive(),
  frames: list(entryFrames),
  results,
  settings: rare(),
  answers: list(rare()),
  rows: list(rare()),
  logBytes: primitive(),
  syncMs: primitive(),
});

const appendEntries = record<EngineMessage<"append-entries">>({
  type: primitive(),
  jobId: primitive(),
  truncateFrom: primitive(),
  from: primitive(),
  bytes,
  images: list(rare()),
});

const appended = record<EngineMessage<"appended">>({
  type: primitive(),
  jobId: primitive(),
  lastIndex: primitive(),
  lastTerm: primitive(),
  frames: list(entryFrames),
  memberships: list(rare()),
  settings: list(rare()),
  answers: list(rare()),
  rows: list(rare()),
  logBytes: primitive(),
  syncMs: primitive(),
});

const codecs: { readonly [Type in (ToEngine | FromEngine)["type"]]?: Codec<EngineMessage<Type>> } = {
  "run-group": runGroup,
  logged,
  executed,
  "append-entries": appendEntries,
  appended,
};
const codecsByType = new Map(Object.entries(codecs)) as ReadonlyMap<unknown, Codec<unknown>>;

/** A flat message starts with this marker and its type. */
const marker = "flat message";

/** Returns the array to post instead of a message, or null if the message must be cloned. */
export function flatten(message: unknown): Primitive[] | null {
  const type = (message as { readonly type?: string } | null | undefined)?.type;
  const codec = codecsByType.get(type);
  if (codec === undefined) return null;
  const flat: Primitive[] = [marker, type];
  return codec.write(message, flat) ? flat : null;
}

/** Returns the message that was sent, whether or not it was flattened. */
export function restore(received: unknown): unknown {
  if (!Array.isArray(received) || received[0] !== marker) return received;
  const reader = new FlatReader(received, 1);
  return present(codecsByType.get(reader.next()), "both threads know the same messages").read(reader);
}
