/** sql/kinds: the kinds of request, and what follows from each. */

export {
  type BodyFormat,
  type CatalogKind,
  type ClientSqlKind,
  type CommitKind,
  type HranaFormat,
  hasSql,
  hasType,
  isStreamFormat,
  kindOfCode,
  kinds,
  namedKind,
  type ReplayKind,
  type RequestKind,
  type SqlKind,
  type StatementEndpoint,
  type ValuesKind,
} from "./request-kind.ts";
