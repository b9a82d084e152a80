/** A cluster key for tests that are not about the key itself. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseClusterKeys } from "../../src/core/auth/key-derivation.ts";

export const keyFile = join(import.meta.dirname, "../fixtures/cluster-key.txt");

const keys = parseClusterKeys(readFileSync(keyFile, "utf8"));
if (!keys.ok) throw new Error(keys.error);
export const [{ adminSecret }] = keys.value;
