import { isLoopbackUrl } from "../../base/mod.ts";
import { nextNode } from "../protocol/mod.ts";
import { RemoteNode, type WebPorts } from "./remote-node.ts";

/** A member in the response of `/nodes`. An unreachable one has no URL. */
interface Member {
  readonly id: string;
  readonly api_addr?: string;
}

/** The configured nodes followed by the discovered members. The client sticks to one node until it fails. */
export class NodeList {
  readonly #ports: WebPorts;
  readonly #given: readonly string[];
  /** URLs of the members by their IDs. */
  #discovered = new Map<string, string>();
  #nodes: readonly RemoteNode[];
  current: RemoteNode;
  failovers = 0;

  constructor(ports: WebPorts, first: string, others: readonly string[]) {
    this.#ports = ports;
    this.#given = [first, ...others];
    this.current = this.#create(first);
    this.#nodes = [this.current, ...others.map((url) => this.#create(url))];
  }

  get count(): number {
    return this.#nodes.length;
  }

  #create(url: string): RemoteNode {
    return new RemoteNode(url, this.#ports, () => this.#nodes);
  }

  /** Fails over to the next node, unless another call has already done so. */
  failOver(node: RemoteNode): void {
    this.failovers++;
    node.markSuspect();
    if (node === this.current) this.current = nextNode(this.#nodes, node);
  }

  /**
   * Adopts a node's member list, but only if the node's own URL is in it. Otherwise a proxy or container sits in
   * between, and the listed addresses may belong to a different database on this network.
   */
  discover(from: RemoteNode, members: readonly Member[]): void {
    if (!members.some(({ api_addr: url }) => url !== undefined && keyOf(url) === keyOf(from.url))) return;
    // Never send credentials from HTTPS to HTTP, and never take another machine's loopback address for our own.
    const isUsable = (url: string): boolean =>
      new URL(url).protocol === new URL(from.url).protocol && (isLoopback(from.url) || !isLoopback(url));
    this.#discovered = new Map(
      members.flatMap(({ id, api_addr: url = this.#discovered.get(id) }) =>
        url !== undefined && isUsable(url) ? [[id, url]] : [],
      ),
    );
    const known = new Map(this.#nodes.map((node) => [keyOf(node.url), node]));
    const urls = new Map([...this.#given, ...this.#discovered.values()].map((url) => [keyOf(url), url]));
    this.#nodes = Array.from(urls, ([key, url]) => known.get(key) ?? this.#create(url));
  }

  close(): void {
    for (const node of [this.current, ...this.#nodes]) node.close();
  }
}

/** Normalizes a URL so that all spellings of loopback compare equal. */
const keyOf = (url: string): string => new URL(url).href.replace(/\/\/(?:127\.0\.0\.1|\[::1\])(?=[:/])/, "//localhost");

const isLoopback = (url: string): boolean => isLoopbackUrl(url) || /\/\/(?:0\.0\.0\.0|\[::\])[:/]/.test(keyOf(url));
