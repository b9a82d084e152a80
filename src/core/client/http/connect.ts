import { messageOf } from "../../base/mod.ts";
import {
  type AuthFunction,
  asOpened,
  ClientDatabase,
  consistencyOf,
  type Database,
  failure,
  HeldLeases,
  type RemoteOptions,
  TransactionQueue,
} from "../mod.ts";
import { Credentials } from "./credentials.ts";
import { HttpTransport } from "./http-transport.ts";
import { NodeList } from "./node-list.ts";
import { ownConnections } from "./own-connections.ts";
import type { WebPorts } from "./remote-node.ts";
import { Sender } from "./sender.ts";

/** A node keeps 256 transactions open by default, for all its clients together. */
const transactionLimits = { openMax: 32, nodeOpenMax: 256, lockMsMax: 5_000 };

const refusal = (message: string): Error => failure("OPEN_FAILED", message);

/** Connects to remote nodes. Resolves once one of them has responded to a query. */
export async function connect(given: WebPorts, options: RemoteOptions<string | AuthFunction>): Promise<Database> {
  const {
    url,
    auth,
    fetch: send = given.fetch,
    schema,
    database,
    level,
    freshness,
    withoutClusterKey,
    ...rest
  } = options ?? {};
  const [other] = Object.entries(rest).find(([, value]) => value !== undefined) ?? [];
  if (other !== undefined) throw refusal(`a database with a url has no option ${other}`);
  const consistency = consistencyOf({ level, freshness });
  const urls = (Array.isArray(url) ? url : String(url ?? "").split(",")).map(parseUrl);
  const [first, ...others] = urls.map(({ origin, pathname }) => origin + pathname.replace(/\/+$/, ""));
  if (first === undefined) throw refusal("url must name a node");
  // A WebSocket would bypass whatever the application's own `fetch` adds, such as a client certificate.
  const WebSocket = send === given.fetch ? globalThis.WebSocket : undefined;
  // A browser's `fetch` throws if it is called as a method of another object.
  const ports: WebPorts = {
    WebSocket,
    ...given,
    fetch: (address, init) => send(address, init),
    ...(send === given.fetch && ownConnections()),
  };
  const credentials = new Credentials(ports, auth === undefined ? credentialsOf(urls) : auth);
  const sender = new Sender(ports, new NodeList(ports, first, others), credentials, level === "none");
  const transport = new HttpTransport(sender, ports.timers, consistency, withoutClusterKey === true);
  try {
    await transport.open();
  } catch (error) {
    await transport.close();
    throw refusal(messageOf(error));
  }
  return asOpened(
    new ClientDatabase(
      transport,
      new TransactionQueue(ports.timers, transactionLimits),
      new HeldLeases(ports),
      ports.warn,
    ),
    {
      schema,
      database,
      level,
    },
  );
}

/** Error messages omit the URL, because it may contain a password. */
function parseUrl(text: string): URL {
  // The user name would be parsed as the host.
  if (/\/\/[^/]*:.*[/?#\\].*@/.test(text))
    throw refusal("a /, ? or # in the url's password must be written %2F, %3F or %23");
  if (/^\s*https?:\/\//i.test(text) && URL.canParse(text)) return new URL(text);
  throw refusal("url must be like http://localhost:4001. Commas separate several");
}

function credentialsOf(urls: readonly URL[]): string {
  const url = urls.find(({ username }) => username !== "");
  try {
    return url === undefined ? "" : decodeURIComponent(`${url.username}:${url.password}`);
  } catch {
    throw refusal("a % in the url's name or password must be written %25");
  }
}
