import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";

/** Returns how many round trips two sockets of this thread complete while `work` runs. */
export async function echoesDuring(work: () => Promise<void>): Promise<number> {
  const server = createServer((socket) => socket.on("error", () => undefined).pipe(socket)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  client.write("x");
  await once(client, "data");
  let echoes = 0;
  client.on("data", () => {
    echoes++;
    client.write("x");
  });
  client.write("x");
  try {
    await work();
    return echoes;
  } finally {
    client.destroy();
    server.close();
  }
}
