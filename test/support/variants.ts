/** CI runs one scenario with real processes for each mechanism. These helpers leave its further variants to the full tier. */
import { type TestFunction, type TestOptions, test } from "vitest";
import { isFullTier } from "./tier.ts";

/** Declares a test only in the full tier. Unlike `test.runIf`, this leaves no skipped test, which CI would count as a failure. */
export function variant(title: string, ...rest: [TestFunction] | [TestOptions, TestFunction]): void {
  if (!isFullTier) return;
  if (rest.length === 1) test(title, rest[0]);
  else test(title, ...rest);
}

/** Returns all cases in the full tier, and otherwise none. */
export const noneInCi = <Case>(cases: readonly Case[]): readonly Case[] => (isFullTier ? cases : []);

/** Returns all cases in the full tier, and otherwise the first one. */
export const firstInCi = <Case>(cases: readonly Case[]): readonly Case[] => (isFullTier ? cases : cases.slice(0, 1));
