/** api/http: requests and responses: parameters, bodies, errors, permissions. */

export { type Api, createApi } from "./api.ts";
export { admit, admitted, authorize, boundText, deniedResponse, deniedTokenText, tokenErrors } from "./authorize.ts";
export {
  type BodyMemoryLimit,
  type Bytes,
  beginsAsSqlite,
  ordinaryBodyBytes,
  readBody,
  type Unpacked,
  unpack,
  useBody,
  useStream,
} from "./body.ts";
export { RequestCaller } from "./caller.ts";
export type { AnsweredRequest, HttpConfig } from "./config.ts";
export {
  type ApiContext,
  type ApiEnv,
  type ApiHandler,
  isAtOwnPort,
  type RouteContext,
} from "./context.ts";
export { hasKeyHeader, markReplay, replayed, withIdempotencyKey, withImportKey } from "./idempotency.ts";
export { parseJson } from "./json-body.ts";
export { compareByBytes, isObject, membersOf, writeJson, writeString } from "./json-text.ts";
export { licenseText } from "./license-text.ts";
export { hasLoginCookie, type Logins } from "./logins.ts";
export type { MetricDefinition, MetricSample, MetricSamples } from "./metric-samples.ts";
export { isForOneDatabase, misdirection } from "./namespaces.ts";
export { nodeStruct } from "./node-report.ts";
export type { Page } from "./page-guard.ts";
export { commaList, type Parameters, withLiftedTimeout } from "./parameters.ts";
export {
  type ApiResponse,
  type ContentType,
  codeHeader,
  contentTypes,
  failureResponse,
  fileWarning,
  internalError,
  jsonResponse,
  refusalResponse,
  refuse,
  requestTimeout,
  send,
  servedBy,
  textError,
} from "./responses.ts";
export { untilRevoked } from "./revocable-body.ts";
export { revocableRequest } from "./revocable-request.ts";
export { headersFor, standardHeadersOf } from "./standard-headers.ts";
export {
  bodyFormat,
  emptyEnvelope,
  enqueueBody,
  invalidBodyResponse,
  ownQuery,
  runVerb,
  statementResponse,
  submit,
  submitBody,
} from "./statements.ts";
export type { Target } from "./target.ts";
export { strayDatabaseWord } from "./unknown-parameters.ts";
