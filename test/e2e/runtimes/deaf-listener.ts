/**
 * Listens and never accepts: `node deaf-listener.ts`. Prints its port. One connection is queued, and later ones hang.
 */
import { writeSync } from "node:fs";
import { createServer } from "node:net";

const server = createServer().listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
  const address = server.address();
  writeSync(1, `${typeof address === "object" ? address?.port : address}\n`);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
});
