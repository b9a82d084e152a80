/** The library in a worker thread of a program: posts the rows of a query. `workerData` names the runtime. */
import { parentPort, workerData } from "node:worker_threads";

const { open } = await import(`../../../src/runtime/${workerData}/library.ts`);
const db = await open({ memory: true });
parentPort?.postMessage(await db.query("SELECT 1 AS one"));
await db.close();
