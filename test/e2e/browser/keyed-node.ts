/** A node with a cluster key, and the console of its administrator. */
import { sharedCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { sharedBrowser, type Tab } from "./tab.ts";

interface KeyedNode {
  readonly node: () => MemberProcess;
  /** Sends a request as the administrator, and returns the text of the response. Throws if it fails. */
  readonly admin: (method: string, path: string, body?: unknown) => Promise<string>;
  /** Opens the console at an address such as `?db=acme#cluster`, and logs in, by default as the administrator. */
  readonly logIn: (address: string, secret?: string) => Promise<Tab>;
}

/** Submits a token on the login page. */
export async function enterToken(tab: Tab, secret: string): Promise<void> {
  await tab.page.getByLabel("Token", { exact: true }).fill(secret);
  await tab.button("Log in").click();
}

/** Starts a node and a browser for all tests of a file. */
export function sharedKeyedNode(): KeyedNode {
  const shared = sharedCluster(["bun"], ["-cluster-key", keyFile]);
  const open = sharedBrowser();
  const node = (): MemberProcess => shared.cluster.node(1);
  return {
    node,
    async admin(method, path, body) {
      const headers = { authorization: `Bearer ${adminSecret}`, "content-type": "application/json" };
      const response = await fetch(node().url + path, { method, headers, body: JSON.stringify(body) ?? null });
      const text = await response.text();
      if (!response.ok || text.includes('"error"')) throw new Error(`${method} ${path}: ${response.status} ${text}`);
      return text;
    },
    async logIn(address, secret = adminSecret) {
      const tab = await open(`${node().url}/console/${address}`);
      await enterToken(tab, secret);
      await tab.button(/^Log out/).waitFor();
      return tab;
    },
  };
}
