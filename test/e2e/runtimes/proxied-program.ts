/**
 * An application behind a proxy: `node|bun|deno proxied-program.ts RUNTIME URL`. Uses the node at URL through both entry points, tries a host
 * that only the proxy knows, and prints whether its environment is unchanged.
 */
import { open as openClient } from "../../../src/runtime/web/client.ts";
import { packaged } from "../../support/packaged.ts";

const [runtime = "", url = ""] = process.argv.slice(2);
const library: { open: typeof openClient } = await import(packaged(runtime, "library").href);
const environment = (): string => Object.entries(process.env).sort().join();
const before = environment();
for (const open of [openClient, library.open]) {
  const db = await open({ url });
  // A busy client opens a WebSocket.
  for (let count = 0; count < 20; count++) await db.transaction((tx) => tx.query("SELECT 1"));
  await db.close();
}
await openClient({ url: "http://far.test" }).catch(() => undefined);
console.log(environment() === before);
