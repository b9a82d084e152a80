/** Keys and dropped files that work in every view. */
import { signal } from "@preact/signals";
import { edits, textWarnings } from "../data/edits.ts";
import { isShortcut } from "../parts/controls.tsx";
import { dropRepeats } from "../parts/repeats.ts";
import { notify } from "../state/notice.ts";
import { withLater } from "./later.ts";

export const isPaletteOpen = signal(false);
/** Whether a file is being dragged over the page. */
export const isFileOver = signal(false);

/** Ctrl+S also ends the edit of a cell, so it must not save before the user has seen a warning about that cell. */
function saveByKey(): void {
  if (textWarnings.peek().length === 0) withLater(({ save }) => save());
  else notify("Nothing was saved. Correct the number, or press “Save as text”.", true);
}

function onKeyDown(event: KeyboardEvent): void {
  const [target] = event.composedPath();
  const isTyping =
    target instanceof HTMLElement && (target.isContentEditable || target.matches("input, textarea, select"));
  if (isShortcut(event, "K")) isPaletteOpen.value = true;
  else if (isShortcut(event, "S")) saveByKey();
  else if (event.key === "/" && !isTyping)
    (document.querySelector<HTMLElement>(".filter") ?? document.querySelector<HTMLElement>(".side input"))?.focus();
  else return;
  event.preventDefault();
}

function onDrag(event: DragEvent): void {
  if (!event.dataTransfer?.types.includes("Files")) return;
  event.preventDefault();
  isFileOver.value = event.type === "dragover" || (event.type === "dragleave" && event.relatedTarget !== null);
  const [file] = event.type === "drop" ? event.dataTransfer.files : [];
  if (file !== undefined) withLater(({ takeFile }) => takeFile(file));
}

/** Listens to the page. Returns the function that ends this. */
export function listenToPage(): () => void {
  const controller = new AbortController();
  const options = { signal: controller.signal };
  dropRepeats(controller.signal);
  addEventListener("keydown", onKeyDown, options);
  for (const type of ["dragover", "dragleave", "drop"] as const) addEventListener(type, onDrag, options);
  addEventListener("beforeunload", (event) => edits.peek().size > 0 && event.preventDefault(), options);
  return () => controller.abort();
}
