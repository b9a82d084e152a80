/** Decides whether a request enforces foreign keys. Null stands for the default of its database, in which they may be on as well. */
import type { StatementOptions } from "../results/mod.ts";
import { foreignKeysOf, type ParsedBody } from "./parsed-body.ts";

/** For a session, which begins before it has a body. */
export const askedForeignKeys = ({ isStrict, hasForeignKeys }: StatementOptions): true | null =>
  isStrict === true || hasForeignKeys === true ? true : null;

export const foreignKeysFor = (body: ParsedBody, options: StatementOptions): true | null =>
  foreignKeysOf(body) ?? askedForeignKeys(options);
