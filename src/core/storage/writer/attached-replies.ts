/**
 * Decides what is stored with the idempotency key of a request that has attached other databases.
 *
 * The stored reply belongs to the main database, whose users, guests and backups can read it, and it outlives the erasure of the others.
 * Rows and error messages can quote any of them, so only a reply with nothing but counts and row IDs is stored as it is.
 */
import type { JsonReply } from "../../sql/results/mod.ts";

/** Finds a member of rqlite's or libSQL's replies that has rows or the names of columns. A match inside a string only withholds more. */
const rowsPattern = /"(?:columns|types|values|cols|rows?)":(?!\s*(?:null|\[\s*\]|\{\s*\}))/;
const decoder = new TextDecoder();

/** A retry must still learn that a statement has failed. */
export const withheldFailure =
  "a statement of this request has failed. Its error was not stored with the idempotency key, because the request attached another database";

export function storedPartOf(reply: JsonReply, faults: number): "all" | "failure" | "nothing" {
  if (faults > 0 || reply.failure !== null) return "failure";
  return rowsPattern.test(decoder.decode(reply.body)) ? "nothing" : "all";
}
