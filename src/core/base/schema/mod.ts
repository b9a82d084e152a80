/** base/schema: validates JSON configuration files with zod, by Go's rules; loaded only if such a file is configured. */
export {
  anyValue,
  count,
  durationMs,
  expected,
  flag,
  integer,
  mismatch,
  object,
  type Parsed,
  parseConfig,
  parseObject,
  type Shape,
  string,
} from "./json-config.ts";
