/** Decides whether a request enforces foreign keys. Null stands for the node's `-fk`, with which its connections are opened. */
import type { StatementOptions } from "../results/mod.ts";
import { foreignKeysOf, type ParsedBody } from "./parsed-body.ts";

/** For a session, which begins before it has a body. */
export const askedForeignKeys = ({ target, local }: StatementOptions): boolean | null =>
  target.isStrict ? true : (local.hasForeignKeys ?? null);

export const foreignKeysFor = (body: ParsedBody, options: StatementOptions): boolean | null =>
  foreignKeysOf(body) ?? askedForeignKeys(options);
