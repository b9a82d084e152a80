import { useSignal } from "@preact/signals";
import { messageOf } from "./wording.ts";

interface Action {
  readonly isBusy: boolean;
  readonly fault: string | null;
  /** Does nothing while earlier work is under way. */
  readonly start: (work: () => Promise<unknown>) => void;
}

/** Returns the state of work that a button starts. `onError` gets its error in place of `fault`. */
export function useAction(onError?: (error: unknown) => void): Action {
  const isBusy = useSignal(false);
  const fault = useSignal<string | null>(null);
  async function run(work: () => Promise<unknown>): Promise<void> {
    [isBusy.value, fault.value] = [true, null];
    try {
      await work();
    } catch (error) {
      if (onError === undefined) fault.value = messageOf(error);
      else onError(error);
    }
    isBusy.value = false;
  }
  return { isBusy: isBusy.value, fault: fault.value, start: (work) => void (isBusy.peek() || run(work)) };
}
