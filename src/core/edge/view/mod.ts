/** edge/view: runs a guest's pending writes on its copy, so that reads see them and `add` can warn. */
export { compileWarning } from "./local-writes.ts";
export { PendingView } from "./pending-view.ts";
export type { ViewedFile } from "./view-draft.ts";
