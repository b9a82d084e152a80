/** Undoes the `vi.stubEnv` of a file. The next file runs in the same process, and its nodes would inherit the variables. */
import { afterAll, vi } from "vitest";

afterAll(() => void vi.unstubAllEnvs());
