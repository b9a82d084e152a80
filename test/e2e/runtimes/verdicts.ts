/** Test cases that run inside a runtime. Their verdicts reach the test as a line of JSON. */
export type Cases = Readonly<Record<string, () => void | Promise<void>>>;

export interface Verdict {
  readonly name: string;
  /** Null: the case has passed. */
  readonly error: string | null;
}

/** Ends a case that hangs. A busy machine may take a minute for some. */
const caseTimeoutMs = 120_000;

/** Runs the cases one after another. */
export async function judge(cases: Cases, timeoutMs = caseTimeoutMs): Promise<readonly Verdict[]> {
  const verdicts: Verdict[] = [];
  for (const [name, run] of Object.entries(cases)) {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error(`not over after ${timeoutMs} ms`)), timeoutMs);
    });
    try {
      await Promise.race([run(), late]);
      verdicts.push({ name, error: null });
    } catch (error) {
      verdicts.push({ name, error: error instanceof Error ? (error.stack ?? error.message) : String(error) });
    }
    clearTimeout(timer);
  }
  return verdicts;
}

/** Parses the verdicts in a fixture's output. */
export function readVerdicts(printed: string): readonly Verdict[] {
  const verdicts: readonly Verdict[] = JSON.parse(printed.trim().split("\n").at(-1) ?? "");
  return verdicts;
}
