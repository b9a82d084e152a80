import { existsSync, readFileSync } from "node:fs";

const tables = ["/proc/net/tcp", "/proc/net/tcp6"];
/** The kernel's number for the timer that probes a silent connection. */
const keepAliveTimer = "02";

/** Whether the system shows the timers of connections. */
export const showsTimers = tables.some(existsSync);

/** Returns the time until the system probes the connection at this end. Null: never, or there is no such connection. */
export function probedInMs(localPort: number, remotePort: number): number | null {
  const ends = [localPort, remotePort].map((port) => port.toString(16).toUpperCase().padStart(4, "0"));
  for (const line of tables.filter(existsSync).flatMap((table) => readFileSync(table, "utf8").split("\n"))) {
    const [, local = "", remote = "", , , timer = ""] = line.trim().split(/ +/);
    if (local.split(":")[1] !== ends[0] || remote.split(":")[1] !== ends[1]) continue;
    const [kind, ticks = ""] = timer.split(":");
    return kind === keepAliveTimer ? Number.parseInt(ticks, 16) * 10 : null;
  }
  return null;
}
