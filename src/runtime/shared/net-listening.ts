import type { NetServer } from "./node-net.ts";

interface Listening {
  readonly backlog: number;
  readonly connectionsMax: number;
  /** Whether other threads listen on the same port. */
  readonly isShared?: boolean;
}

/** Opens the port of a server, and resolves to its number. */
export function opened(
  server: NetServer,
  host: string,
  port: number,
  { backlog, connectionsMax, isShared = false }: Listening,
): Promise<number> {
  return new Promise((resolve, reject) => {
    // Later errors are connections that could not be accepted. They stay in the system's queue.
    server.on("error", reject);
    server.maxConnections = connectionsMax;
    server.listen({ host, port, backlog, reusePort: isShared }, () => {
      const address = server.address();
      resolve(typeof address === "object" && address !== null ? address.port : port);
    });
  });
}
