/** Prints whether a server has connections that it has not accepted, before and after it could: `arrivals.ts RUNTIME`. */
import { spawnSync } from "node:child_process";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { ListeningSocket, type SocketCalls } from "../../src/runtime/deno/listening-socket.ts";

// Deno's own file, whose types the tests lack.
const { openSocketCalls }: { openSocketCalls(): SocketCalls } = await import(
  `../../src/runtime/${process.argv[2]}/system-calls.ts`
);
const server = createServer((_, response) => response.end());
await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
const { port } = server.address() as AddressInfo;
const socket = ListeningSocket.probing(openSocketCalls(), process.platform, port);
// The server can't accept meanwhile.
spawnSync("bash", ["-c", `exec 3<>/dev/tcp/127.0.0.1/${port}`]);
const arrived = socket?.hasArrivals;
while (socket?.hasArrivals === true) await new Promise((resolve) => setTimeout(resolve, 10));
console.log(`${arrived} ${socket?.hasArrivals}`);
process.exit(0);
