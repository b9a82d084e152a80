/** base: assertions, branded numbers, outcomes, checksums, Go's formats, build info. */
export { andThen } from "./and-then.ts";
export { partitionPoint, takeOut, widen } from "./arrays.ts";
export {
  type Brand,
  type LeaseId,
  type LogIndex,
  leaseId,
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
export { Budget, mayTakeMore, modestBytes, type ProcessMemory, Reservation } from "./budget.ts";
export { build } from "./build-info.ts";
export { copiedBytesMax, equalBytes, hexDigit, joinBytes, sameSecret } from "./bytes.ts";
export { cgroupMemoryLimit } from "./cgroups.ts";
export { createHasher, type Hasher } from "./checksum.ts";
export { decodeContinuation, encodeContinuation } from "./continuation.ts";
export * as dataPaths from "./data-paths.ts";
export { type DatabaseIdentity, databaseIdentity, databaseNameError, type LoadedCopy } from "./database-name.ts";
export {
  AssertionError,
  assert,
  ConfigurationError,
  codeOf,
  damaged,
  done,
  failed,
  messageOf,
  type Outcome,
  present,
  unreachable,
  type Verified,
} from "./errors.ts";
export { expandEnv } from "./expand-env.ts";
export { foreignFileError } from "./foreign-file.ts";
export { friendlySize } from "./friendly-size.ts";
export {
  cacheOwners,
  freeBytes,
  freeIfLong,
  freeIfSentOnce,
  type Garbage,
  garbage,
  hugeBodyBytes,
  makeRoomFor,
  markSentOnce,
  sqliteSizes,
} from "./garbage.ts";
export { formatGoDuration, goDuration, goTime, parseGoDuration, parseGoTime } from "./go-time.ts";
export { IdMap } from "./id-map.ts";
export {
  type LogFields,
  logFields,
  logLine,
  logPhrase,
  logQuoted,
  logWord,
  withoutQuotedValues,
  withoutSecrets,
} from "./log-text.ts";
export { isLoopbackUrl } from "./loopback-url.ts";
export { type MemoryPlan, type MemorySizes, memoryShare, memorySizes, planMemory } from "./memory-plan.ts";
export { nearest, resembledKey } from "./nearest.ts";
export { isJsonObject, type JsonObject, parseJson } from "./parse-json.ts";
export { fileNameError, fileUrlOf, homeOf, isAbsolute, parentOf, withSlashes } from "./paths.ts";
export { isPortless, moveToGuestAdvice, portlessAddress } from "./portless-address.ts";
export { Prng } from "./prng.ts";
export * as protocolTexts from "./protocol/mod.ts";
export { plainMessage, waitingPrefix } from "./protocol/mod.ts";
export { isArrayBuffer, isBytes, isDate, isError, isPromise } from "./realms.ts";
export { resultLimitMax } from "./result-limit.ts";
export { slowestLinkBytesPerMs } from "./slowest-link.ts";
export {
  actionsOn,
  parseTableRules,
  rightsOf,
  type TableAction,
  type TableRights,
  type TableRules,
  tableActions,
} from "./table-rules.ts";
export { encodingOf, isBinary } from "./text/mod.ts";
export { Turnover } from "./turnover.ts";
export { isUnchecked, type Unchecked, uncheckedTexts } from "./unchecked-password.ts";
