/**
 * Finds the shortest input that still fails, by removing smaller and smaller pieces. Stops after `triesMax` tries or
 * when the time is over.
 */
export async function shrink(
  input: Uint8Array,
  stillFails: (input: Uint8Array) => Promise<boolean>,
  triesMax = 400,
  budgetMs = 30_000,
): Promise<Uint8Array> {
  let smallest = input;
  let tries = 0;
  const endMs = performance.now() + budgetMs;
  for (let size = Math.ceil(input.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < smallest.length;) {
      if (tries++ >= triesMax || performance.now() > endMs) return smallest;
      const less = new Uint8Array(Buffer.concat([smallest.subarray(0, at), smallest.subarray(at + size)]));
      if (await stillFails(less)) smallest = less;
      else at += size;
    }
  }
  return smallest;
}
