/** A statement's outcome, in one form for all protocols. What a protocol doesn't report is absent. */
export interface Answer {
  readonly error?: string | undefined;
  readonly columns?: readonly string[] | undefined;
  readonly rows?: readonly (readonly unknown[])[] | undefined;
  readonly changes?: number | undefined;
  readonly lastId?: number | undefined;
}

/** Plain SQLite's answer to a statement. */
export interface Expected extends Answer {
  readonly sql: string;
}

/** Removes what a protocol puts around SQLite's message. */
export const messageOf = (text: string): string =>
  text.replace(
    /^(?:SQLITE_\w+: |SQLite3Error: |sqlite3 result code \d+: |SQL(?:ite| input) error: )+| \(at offset \d+\)$/g,
    "",
  );

export const failedWith = (text: string): Answer => ({ error: messageOf(text) });

export const hasFailed = ({ error }: Answer): boolean => error !== undefined;

/** Gives BLOBs the form that they have with the parameter `exact`. */
export const exactValue = (value: unknown): unknown =>
  value instanceof Uint8Array ? { blob: Buffer.from(value).toString("base64") } : value;

const sorted = (rows: NonNullable<Answer["rows"]>): string => `${rows.map((row) => JSON.stringify(row)).sort()}`;

/** Names the first part in which two answers differ, or returns null. Rows may come in any order. */
export function differingPart(ours: Answer, plain: Answer): keyof Answer | null {
  if (ours.error !== plain.error) return "error";
  if (ours.rows && plain.rows && sorted(ours.rows) !== sorted(plain.rows)) return "rows";
  const differs = (part: keyof Answer) =>
    ours[part] !== undefined && plain[part] !== undefined && `${ours[part]}` !== `${plain[part]}`;
  return (["columns", "changes", "lastId"] as const).find(differs) ?? null;
}

/** Describes an answer without the rows that the other one has too. */
export function shownBeside({ error, columns, rows, changes, lastId }: Answer, other: Answer): string {
  const shared = new Set(other.rows?.map((row) => JSON.stringify(row)));
  const ownRows = rows?.filter((row) => !shared.has(JSON.stringify(row)));
  return JSON.stringify({ error, rowCount: rows?.length, ownRows, columns, changes, lastId }).replace(/0{99,}/g, "0…");
}

export const sqlsOf = (expected: readonly Expected[]): string[] => expected.map(({ sql }) => sql);
