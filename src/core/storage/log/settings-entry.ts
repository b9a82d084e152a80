import {
  assert,
  done,
  failed,
  isJsonObject,
  type LogIndex,
  logIndex,
  type Outcome,
  parseJson,
  type Term,
} from "../../base/mod.ts";

/** An entry that defines the cluster's settings from its index on, as JSON. */
export interface SettingsEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly body: Uint8Array<ArrayBuffer>;
}

/** Cluster-wide settings, replicated through the log. The newest entry applies. */
export interface ClusterSettings {
  /** Null while change capture is off. Otherwise every entry after `since` has its row changes. */
  readonly capture: { readonly since: LogIndex } | null;
  /** Null: no leader has sent changes to a webhook. */
  readonly webhook: WebhookPosition | null;
  /** Set permanently once the cluster may have named databases. */
  readonly databases?: true;
  /** Set permanently once the cluster may have tokens. */
  readonly tokens?: true;
  /** Each node erases from its files what was dropped before this entry. */
  readonly erasure?: LogIndex;
  readonly foreignKeysOff?: ForeignKeysOff;
  /** The cluster's `-fk`. Absent until a voter has had that flag. */
  readonly foreignKeysFlag?: boolean;
  /** Set from a standalone `PRAGMA foreign_keys=ON` in the default database until an `OFF`. */
  readonly foreignKeysPragma?: true;
}

/** The databases in which `PRAGMA foreign_keys=OFF` was sent as a separate request, with no `ON` since. */
export interface ForeignKeysOff {
  /** Hashes of their names. Null: there are too many for an entry. */
  readonly databases: readonly string[] | null;
  /** Unix time at which the last of these PRAGMAs expires. */
  readonly untilMs: number;
  /** For each database, who sent the PRAGMA and how far the migration is. It may be missing, for example for lack of room. */
  readonly states?: readonly string[];
}

/** The newest entry whose changes the webhook's receiver has confirmed. */
export interface WebhookPosition {
  readonly through: LogIndex;
  /** The era of the leader that has saved it. Absent for 0, and also if that leader ran 0.8.0 or the entry was full, which costs a reset. */
  readonly era?: number;
  /** Unix time at the leader. */
  readonly timeMs: number;
}

/** A change of some settings. The others stay as they are. */
export interface SettingsChange {
  /** Whether row changes are recorded, from this change on. */
  readonly capture?: boolean;
  readonly webhook?: WebhookPosition | null;
  readonly databases?: true;
  readonly tokens?: true;
  /** Makes this entry the `erasure`. */
  readonly erasure?: true;
  readonly foreignKeysOff?: ForeignKeysOff | null;
  readonly foreignKeysFlag?: boolean;
  readonly foreignKeysPragma?: boolean;
}

/** Size limit of the body, which must fit into the checkpoint record once its entry is compacted away. */
export const settingsBytesMax = 256;

/** Settings of a cluster that has never changed them. */
export const firstSettings: ClusterSettings = { capture: null, webhook: null };

const firstVersion = 1;
/** All versions have the same members. Each of these features adds its bit to the first version. */
const featureBits = { databases: 1, tokens: 2 } as const;
const lastVersion = firstVersion + featureBits.databases + featureBits.tokens;
/** The bits of the member `fk`, which has to be short to fit beside all others. */
const foreignKeyBits = { flagOn: 1, flagOff: 2, pragma: 4 } as const;

/** Encodes the body of the next settings entry. */
export function encodeSettings(former: ClusterSettings, change: SettingsChange): Uint8Array<ArrayBuffer> {
  const { capture = former.capture !== null, webhook = former.webhook, databases = former.databases } = change;
  const since = former.capture?.since ?? null;
  const { foreignKeysOff = former.foreignKeysOff, tokens = former.tokens } = change;
  const fk = foreignKeyBitsOf({ ...former, ...change });
  // Nodes of 0.8.0 ignore `fk`, and drop an entry in which they find no setting when they compact their log.
  const expired = fk === 0 ? undefined : [0, []];
  const value = {
    version: firstVersion + (databases ? featureBits.databases : 0) + (tokens ? featureBits.tokens : 0),
    capture: capture ? { since } : null,
    webhook: webhook && { through: webhook.through, time: webhook.timeMs },
    erasure: change.erasure ?? former.erasure,
    keysOff: foreignKeysOff ? [Math.ceil(foreignKeysOff.untilMs), foreignKeysOff.databases] : expired,
    fk: fk === 0 ? undefined : fk,
  };
  const encode = (json: object): Uint8Array<ArrayBuffer> => new TextEncoder().encode(JSON.stringify(json));
  const whole = encode({ ...value, era: webhook?.era || undefined, keysOffStates: foreignKeysOff?.states });
  return whole.length <= settingsBytesMax ? whole : encode(value);
}

function foreignKeyBitsOf({
  foreignKeysFlag,
  foreignKeysPragma,
}: Pick<SettingsChange, "foreignKeysFlag" | "foreignKeysPragma">): number {
  const flag = foreignKeysFlag ? foreignKeyBits.flagOn : foreignKeyBits.flagOff;
  return (foreignKeysFlag === undefined ? 0 : flag) + (foreignKeysPragma ? foreignKeyBits.pragma : 0);
}

/** Returns the settings of an entry that was verified or made here. */
export function settingsOf({ index, body }: Pick<SettingsEntry, "index" | "body">): ClusterSettings {
  const settings = decodeSettings(index, body);
  assert(settings.ok, "a settings entry is verified before it is stored");
  return settings.value;
}

/** Decodes the body of the settings entry at `index`. The error is the reason why this version can't read it. */
export function decodeSettings(index: LogIndex, body: Uint8Array): Outcome<ClusterSettings> {
  const parsed = parseJson(new TextDecoder().decode(body));
  if (!parsed.ok || !isJsonObject(parsed.value)) return failed("a settings entry that is not a JSON object");
  const { version } = parsed.value;
  if (!isNatural(version) || version < firstVersion || version > lastVersion)
    return failed("a settings entry of a newer version");
  const capture = parseCapture(parsed.value.capture, index);
  const webhook = parseWebhook(parsed.value.webhook, parsed.value.era);
  if (capture === undefined || webhook === undefined) return failed("a settings entry with a broken setting");
  const has = (bit: number): boolean => ((version - firstVersion) & bit) !== 0;
  const common: ClusterSettings = {
    capture,
    webhook,
    ...(has(featureBits.tokens) && { tokens: true }),
    ...parseForeignKeysOff(parsed.value.keysOff, parsed.value.keysOffStates),
    ...parseForeignKeyBits(parsed.value.fk),
  };
  if (!has(featureBits.databases)) return done(common);
  const erasure = parsed.value.erasure === true ? index : parsed.value.erasure;
  return done({ ...common, databases: true, ...(isNatural(erasure) && { erasure: logIndex(erasure) }) });
}

/** Returns undefined if the value is broken. Without a number, the changes begin after the entry at `index` itself. */
function parseCapture(value: unknown, index: LogIndex): ClusterSettings["capture"] | undefined {
  if (value === null) return null;
  const since = isJsonObject(value) ? (value.since ?? index) : undefined;
  return isNatural(since) ? { since: logIndex(since) } : undefined;
}

/** Returns undefined if the value is broken. */
function parseWebhook(value: unknown, era: unknown): WebhookPosition | null | undefined {
  if (value === null) return null;
  if (!isJsonObject(value) || !isNatural(value.through) || !isNatural(value.time)) return undefined;
  return { through: logIndex(value.through), timeMs: value.time, ...(isNatural(era) && { era }) };
}

function parseForeignKeysOff(value: unknown, states: unknown): Pick<ClusterSettings, "foreignKeysOff"> {
  const [untilMs, keys] = Array.isArray(value) ? value : [];
  if (!isNatural(untilMs) || untilMs === 0) return {};
  const databases = Array.isArray(keys) ? keys.map(String) : null;
  return { foreignKeysOff: { untilMs, databases, ...(Array.isArray(states) && { states: states.map(String) }) } };
}

function parseForeignKeyBits(value: unknown): Pick<ClusterSettings, "foreignKeysFlag" | "foreignKeysPragma"> {
  const has = (bit: number): boolean => isNatural(value) && (value & bit) !== 0;
  return {
    ...(has(foreignKeyBits.flagOn | foreignKeyBits.flagOff) && { foreignKeysFlag: has(foreignKeyBits.flagOn) }),
    ...(has(foreignKeyBits.pragma) && { foreignKeysPragma: true }),
  };
}

const isNatural = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) >= 0;
