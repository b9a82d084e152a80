/** Ports for the nodes of tests and scripts. */
import { createServer, type Server } from "node:net";

/**
 * A process owns the ports after one that it listens on. So nobody else takes the port of a node that is down for a
 * moment, and a process that is killed leaves nothing behind.
 */
const portsPerBlock = 100;
const blockCount = 60;
const firstPort = 10_000;
/** A process that runs many files of tests gives up its oldest blocks. */
const ownedMax = 8;
const owned: Server[] = [];
let block = Math.floor(Math.random() * blockCount);
/** Ports of the block that were used. All of them before this process has a block. */
let used = portsPerBlock;
let latest: Promise<number> = Promise.resolve(0);

/** Returns a free port that no outgoing connection will take. */
export function freePort(): Promise<number> {
  // One after another, because each changes the block.
  latest = latest.then(nextPort);
  return latest;
}

async function nextPort(): Promise<number> {
  for (let blocks = 0; blocks <= blockCount; blocks++) {
    while (used < portsPerBlock) {
      const port = firstPort + portsPerBlock * block + used;
      // Linux gives outgoing connections even ports as long as it has some, on some machines from 1024 on. So only odd ones are safe. A
      // client that calls a node before it listens could even get the node's own port, and the node would find it in use.
      used += 2;
      const server = await listening(port);
      if (server === null) continue;
      await new Promise((resolve) => server.close(resolve));
      return port;
    }
    block = (block + 1) % blockCount;
    const claim = await listening(firstPort + portsPerBlock * block);
    if (claim === null) continue;
    used = 1;
    if (owned.push(claim) > ownedMax) owned.shift()?.close();
  }
  throw new Error(`no free port between ${firstPort} and ${firstPort + portsPerBlock * blockCount}`);
}

/** Listens on a port. Returns null if that fails. */
function listening(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(null));
    server.listen(port, "127.0.0.1", () => resolve(server));
    server.unref();
  });
}
