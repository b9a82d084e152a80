/**
 * Most nodes of the tests end before optimized code has repaid its compilation, so CI starts them without the optimizing compilers.
 * The executable then also leaves out its own tuning of the garbage collector.
 * The full tier, the stress tests and the files below keep the settings that users have.
 */
import { expect, vi } from "vitest";
import { isFullTier } from "./tier.ts";

const withRealSettings =
  /test\/e2e\/(?:smoke\/golden|node\/credentials|runtimes\/(?!library|nodes)|large-data)|(?:memory|garbage|inherited-files|rolling-upgrade|\.long\.)[^/]*$/;

if (!isFullTier && !withRealSettings.test(expect.getState().testPath ?? "")) {
  vi.stubEnv("BUN_JSC_useDFGJIT", "0");
  vi.stubEnv("BUN_JSC_useOMGJIT", "0");
  vi.stubEnv("QUOLITE_V8_FLAGS", "--liftoff-only --no-turbofan");
  vi.stubEnv("DENO_V8_FLAGS", "--liftoff-only,--no-turbofan");
}
