/** Makes the calls of one group commit on a log file, to be observed by `strace`: `file-calls.ts RUNTIME PATH`. */
import type { RuntimePorts } from "../../../src/core/ports/mod.ts";

const [runtime = "", path = ""] = process.argv.slice(2);
const { ports }: { ports: RuntimePorts } = await import(`../../../src/runtime/${runtime}/ports.ts`);
const { files } = ports;
const handle = files.open(path, "create");
handle.writeAt(new Uint8Array(4096), 8192);
handle.dataSync();
handle.readAt(new Uint8Array(4096), 8192);
handle.truncate(4096);
handle.close();
