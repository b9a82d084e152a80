/** base: assertions, branded numbers, outcomes, checksums, Go's formats, build info. */
export { andThen } from "./and-then.ts";
export { AssertionError, assert, present, unreachable } from "./assert.ts";
export {
  type Brand,
  type LogIndex,
  logIndex,
  type NodeId,
  nodeId,
  type RequestId,
  requestId,
  type SegmentId,
  segmentId,
  type Term,
  term,
} from "./brand.ts";
export { Budget, modestBytes, type ProcessMemory, Reservation } from "./budget.ts";
export { build } from "./build-info.ts";
export { createHasher, type Hasher } from "./checksum.ts";
export { ConfigurationError } from "./configuration-error.ts";
export { type DatabaseIdentity, databaseIdentity, databaseNameFault } from "./database-name.ts";
export { equalBytes } from "./equal-bytes.ts";
export { expandEnv } from "./expand-env.ts";
export { mayTakeMore } from "./fair-share.ts";
export { friendlySize } from "./friendly-size.ts";
export { freeBytes, garbage } from "./garbage.ts";
export { formatGoDuration, parseGoDuration } from "./go-duration.ts";
export { goDuration, goTime } from "./go-time.ts";
export { hexOf } from "./hex.ts";
export { IdMap } from "./id-map.ts";
export { joinBytes } from "./join-bytes.ts";
export { MemberReader, type Members, membersOf, parseMembers } from "./json-members.ts";
export { isJsonObject, type JsonObject } from "./json-object.ts";
export { memoryShare } from "./memory-share.ts";
export { nearest } from "./nearest.ts";
export { done, failed, type Outcome } from "./outcome.ts";
export { parseJson } from "./parse-json.ts";
export { partitionPoint } from "./partition-point.ts";
export { plainMessage } from "./plain-message.ts";
export { Prng } from "./prng.ts";
export { resultLimitMax } from "./result-limit.ts";
export { sameSecret } from "./same-secret.ts";
export { takeOut } from "./take-out.ts";
export { codeOf, isError, messageOf } from "./thrown.ts";
export { batonOf, decodeContinuation, encodeContinuation, tokenOf } from "./transaction-token.ts";
export { isUnchecked, type Unchecked, uncheckedTexts } from "./unchecked-password.ts";
export { waitingPrefix } from "./waiting-table.ts";
export { widen } from "./widen.ts";
