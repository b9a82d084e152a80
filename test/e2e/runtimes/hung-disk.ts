/** Exits with 0 while a thread waits for a disk: `hung-disk.ts RUNTIME FIFO`. The FIFO has no writer. */
import type { FileCall, RuntimePorts } from "../../../src/core/ports/mod.ts";

const [runtime = "", path = ""] = process.argv.slice(2);
const { ports }: { ports: RuntimePorts } = await import(`../../../src/runtime/${runtime}/ports.ts`);
const { promise: hasBegun, resolve } = Promise.withResolvers<unknown>();
const thread = ports.workers.start("files", null, { message: resolve, exit: () => undefined });
thread.post({ file: null, name: "exists", args: [path] } satisfies FileCall);
await hasBegun;
thread.post({ file: null, name: "open", args: [path, "read"] } satisfies FileCall);
// No event signals that the thread is now blocked.
await new Promise((resolve) => setTimeout(resolve, 200));
thread.terminate();
ports.process.exit(0);
