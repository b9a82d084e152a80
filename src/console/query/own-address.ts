/**
 * The address holds the last query, so that it can be shared. After a reload it must not pass for a link that somebody has opened,
 * because it would replace the editor's text, or show one user's SQL to the next. So the view marks the entry of the browser's history.
 */
import { owner } from "../state/remembered.ts";

export function markAddress(): void {
  history.replaceState({ owner: owner.peek() }, "");
}

/** Returns who has had the present address in the editor before. */
export function addressMark(): "nobody" | "this user" | "another user" {
  const marked: unknown = history.state?.owner;
  if (marked === undefined) return "nobody";
  return marked === owner.peek() ? "this user" : "another user";
}
