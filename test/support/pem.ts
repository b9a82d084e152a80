import { readFileSync } from "node:fs";
import { join } from "node:path";

/** Reads a file of `test/fixtures/tls`. `name` has no extension. */
export const pem = (name: string): string =>
  readFileSync(join(import.meta.dirname, `../fixtures/tls/${name}.pem`), "utf8");
