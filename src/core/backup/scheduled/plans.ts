import { done, expandEnv, failed, messageOf, type Outcome } from "../../base/mod.ts";
import {
  anyValue,
  count,
  durationMs,
  flag,
  type Parsed,
  parseConfig,
  parseObject,
  type Shape,
} from "../../base/schema/mod.ts";
import type { TransferTimeout } from "../../ports/mod.ts";
import type { StoreSources } from "../objects/mod.ts";
import { hasReservedName, probeFile } from "./backup-names.ts";
import { type BackupPlace, openPlace } from "./place.ts";
import { checkKeys } from "./unknown-keys.ts";

interface Plan {
  readonly place: BackupPlace;
  /** Log lines about the keys that were ignored. */
  readonly warnings: readonly string[];
}

/** Content of an `-auto-backup` file. */
export interface BackupPlan extends Plan {
  readonly intervalMs: number;
  readonly vacuums: boolean;
  readonly compresses: boolean;
  /** Whether each backup gets its own timestamped name. */
  readonly isTimestamped: boolean;
  /** Number of timestamped backups to keep, or 0 to keep all. */
  readonly keep: number;
}

/** Content of an `-auto-restore` file. */
export interface RestorePlan extends Plan {
  /** Whether to prefer timestamped backups to one with the plain name, which may be older. */
  readonly isTimestamped: boolean;
  readonly timeout: TransferTimeout;
  readonly continuesOnFailure: boolean;
}

const commonFields = { version: count, type: anyValue, sub: anyValue };
const backupFields = { interval: durationMs, vacuum: flag, no_compress: flag, timestamp: flag, keep: count };
const restoreFields = { timeout: durationMs, timestamp: flag, continue_on_failure: flag };
/** One file may serve for both backups and restores. */
const knownKeys = Object.keys({ ...commonFields, ...backupFields, ...restoreFields });

const defaultTimeoutMs = 30_000;

/** Parses the file, and checks that a target directory is writable. */
export async function parseBackupPlan(text: string, sources: StoreSources): Promise<Outcome<BackupPlan>> {
  const file = parsePlan(text, backupFields, sources);
  if (!file.ok) return file;
  const { place, warnings, fields } = file.value;
  if (hasReservedName(place))
    return failed(`the name ${place.key} is reserved for a file that is kept beside the backups: choose another`);
  const { interval: intervalMs = 0, vacuum: vacuums, timestamp: isTimestamped, keep } = fields;
  if (intervalMs <= 0) return failed("invalid interval");
  if (keep > 0 && !isTimestamped) return failed(`"keep" needs "timestamp": true`);
  const plan = done({ place, warnings, intervalMs, vacuums, compresses: !fields.no_compress, isTimestamped, keep });
  const { store, id } = place;
  if (id.type !== "file") return plan;
  const { signal } = new AbortController();
  try {
    await store.put(probeFile, new Uint8Array(0), {}, signal);
    await store.remove([probeFile], signal);
    return plan;
  } catch (error) {
    return failed(`directory ${id.dir} is not writable: ${messageOf(error)}`);
  }
}

/** Parses the file without sending any request. */
export function parseRestorePlan(text: string, sources: StoreSources): Outcome<RestorePlan> {
  const file = parsePlan(text, restoreFields, sources);
  if (!file.ok) return file;
  const { place, warnings, fields } = file.value;
  const { timeout: timeoutMs = defaultTimeoutMs, timestamp: isTimestamped } = fields;
  if (timeoutMs <= 0) return failed("invalid interval");
  const timeout: TransferTimeout = { of: fields.timeout === undefined ? "silence" : "duration", limitMs: timeoutMs };
  return done({ place, warnings, isTimestamped, timeout, continuesOnFailure: fields.continue_on_failure });
}

/** Parses the fields that both kinds of file have, and those in `shape`. */
function parsePlan<Fields extends Shape>(
  text: string,
  shape: Fields,
  sources: StoreSources,
): Outcome<Plan & { readonly fields: Parsed<Fields> }> {
  const file = parseConfig(expandEnv(text, sources.env));
  if (!file.ok) return file;
  const common = parseObject(commonFields, file.value);
  if (!common.ok) return common;
  if (common.value.version > 1) return failed("invalid version");
  const notes = checkKeys(file.value, knownKeys, "at the top level");
  if (!notes.ok) return notes;
  const opened = openPlace(common.value.type, common.value.sub, sources);
  if (!opened.ok) return opened;
  const { place, warnings } = opened.value;
  const fields = parseObject(shape, file.value);
  return fields.ok ? done({ place, warnings: [...notes.value, ...warnings], fields: fields.value }) : fields;
}
