/** What runs in the cluster now. The banner and the Activity view share one poll. */
import { computed, effect, signal } from "@preact/signals";
import { apiUrl, pause, sendOnce } from "../client/connection.ts";
import { unlessSilent } from "../client/link-activity.ts";
import { isVisible } from "../client/stream.ts";
import { messageOf } from "../parts/wording.ts";
import { address } from "../state/address.ts";
import type { Report } from "./report.ts";

/** Null before the first answer and after a failure, so that an old list never passes for the current one. */
export const report = signal<Report | null>(null);
export const reportError = signal<string | null>(null);

const silenceMsMax = 10_000;
const intervalMs = computed(() => (address.value.view === "activity" ? 1000 : 3000));

async function poll(delayMs: number, stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    try {
      report.value = await unlessSilent(silenceMsMax, (silence) =>
        sendOnce<Report>("activity", { signal: AbortSignal.any([stop, silence]) }),
      );
      reportError.value = null;
    } catch (error) {
      if (stop.aborted) return;
      report.value = null;
      reportError.value = messageOf(error);
    }
    await pause(delayMs);
  }
}

/** Keeps `report` up to date while the tab is visible. Returns the function that ends this. */
export const followActivity = (): (() => void) =>
  effect(() => {
    // A node that hangs never answers, so the poll moves when other requests do.
    void apiUrl.value;
    if (!isVisible.value) return undefined;
    const controller = new AbortController();
    void poll(intervalMs.value, controller.signal);
    return () => controller.abort();
  });
