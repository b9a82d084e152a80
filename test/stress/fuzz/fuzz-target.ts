import type { Rng } from "../../support/generated-sql.ts";

/** A part that reads input from outside. An input is always bytes, so that it can be saved, shortened and repeated. */
export interface FuzzTarget {
  readonly name: string;
  /** Generates an input. Most inputs follow the subject's grammar, with a few mistakes. */
  make(rng: Rng): Uint8Array;
  /** Passes the input to the subject. Returns a line about a wrong result, or null. A thrown error is wrong, too. */
  judge(input: Uint8Array): string | null | Promise<string | null>;
}

/** Returns the reason why the target fails with this input, or null. */
export async function faultOf(target: FuzzTarget, input: Uint8Array): Promise<string | null> {
  try {
    return await target.judge(input);
  } catch (error) {
    return error instanceof Error ? (error.stack ?? error.message) : String(error);
  }
}
