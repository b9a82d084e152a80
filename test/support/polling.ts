/**
 * Waits before the next poll of a wait that began at `sinceMs`. The pause grows with the wait, so that a short wait ends promptly
 * and a long one doesn't take CPU time from the nodes that it waits for.
 */
export function pauseBetweenPolls(sinceMs: number, shortestMs: number): Promise<void> {
  const delayMs = Math.max(shortestMs, Math.min((performance.now() - sinceMs) / 10, 200));
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}
