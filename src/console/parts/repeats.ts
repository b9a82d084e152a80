/**
 * A double click acts once. Ignoring clicks while a request is under way is not enough, because a node often answers before the
 * second click, which may then land on a button that has just appeared. So the page drops the repetition before any handler
 * sees it, for all buttons and for the shortcuts that write.
 */
import { hasModifier, isShortcut } from "./controls.tsx";

/** The usual double-click time of operating systems. */
const repeatMs = 500;

/** Keys that are part of pressing a button or a shortcut, unlike those that make the next press a new one. */
const pressingKeys: readonly string[] = ["Control", "Meta", "Shift", "Enter", " "];

/** A button, or the name of a shortcut. */
type Control = Element | "run" | "run all" | "save";

/** The last press by keyboard, or null if the user has done something else since. */
let last: { readonly control: Control; readonly timeMs: number } | null = null;

function forgetPress(): void {
  last = null;
}

/** Records a press by keyboard, and returns whether it repeats the last one. Browsers count only the pointer's clicks. */
function pressRepeats(control: Control, { timeStamp }: Event): boolean {
  const repeats = last?.control === control && timeStamp - last.timeMs < repeatMs;
  last = { control, timeMs: timeStamp };
  return repeats;
}

function clickRepeats(event: MouseEvent): boolean {
  const button = event.target instanceof Element ? event.target.closest("button") : null;
  if (button === null) return false;
  const isByKeyboard = event.detail === 0;
  return isByKeyboard ? pressRepeats(button, event) : event.detail > 1;
}

function keyRepeats(event: KeyboardEvent): boolean {
  if (isShortcut(event, "S")) return pressRepeats("save", event) || event.repeat;
  if (event.key === "Enter" && hasModifier(event))
    return pressRepeats(event.shiftKey ? "run all" : "run", event) || event.repeat;
  if (!pressingKeys.includes(event.key)) forgetPress();
  const clicksButton =
    event.key === "Enter" && event.target instanceof Element && event.target.matches("button, form input");
  return clicksButton && event.repeat;
}

function drop(event: Event): void {
  event.preventDefault();
  event.stopImmediatePropagation();
}

/** Drops repeated clicks and shortcuts until `signal` aborts. */
export function dropRepeats(signal: AbortSignal): void {
  const options = { capture: true, signal };
  addEventListener("click", (event) => clickRepeats(event) && drop(event), options);
  // The second press would take the focus back from the field to which the first click has given it.
  addEventListener("mousedown", (event) => event.detail > 1 && clickRepeats(event) && drop(event), options);
  addEventListener("keydown", (event) => keyRepeats(event) && drop(event), options);
  for (const type of ["pointerdown", "beforeinput"]) addEventListener(type, forgetPress, options);
}
