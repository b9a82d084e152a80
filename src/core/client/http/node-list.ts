import { nextNode } from "../protocol/mod.ts";
import { RemoteNode, type WebPorts } from "./remote-node.ts";

/** Silence after which a node counts as dead: if another one can take over, and if not. */
const silenceMsMax = { several: 4_000, alone: 30_000 };

/** A member in the answer of `/nodes`. One that can't be reached has no URL. */
export interface Member {
  readonly id: string;
  readonly api_addr?: string;
}

/** The nodes that a client knows: those that it was given, and then the other members. It keeps to one until that fails. */
export class NodeList {
  readonly #ports: WebPorts;
  readonly #given: readonly string[];
  /** URLs of the members by their IDs. */
  #learned = new Map<string, string>();
  #nodes: readonly RemoteNode[];
  current: RemoteNode;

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
    return new RemoteNode(url, this.#ports, () => (this.count > 1 ? silenceMsMax.several : silenceMsMax.alone));
  }

  /** Goes on to the node behind one that has failed, unless another call has done so. */
  leave(node: RemoteNode): void {
    node.doubt();
    if (node === this.current) this.current = nextNode(this.#nodes, node);
  }

  /**
   * Takes the members that a node has named, if it has named its own URL among them. Otherwise a proxy or a container lies
   * between, and the same addresses may be those of another database here.
   */
  learn(from: RemoteNode, members: readonly Member[]): void {
    if (!members.some(({ api_addr: url }) => url !== undefined && keyOf(url) === keyOf(from.url))) return;
    // Credentials never go from HTTPS to HTTP, and another machine's loopback is not this one's.
    const isUsable = (url: string): boolean =>
      new URL(url).protocol === new URL(from.url).protocol && (isLoopback(from.url) || !isLoopback(url));
    this.#learned = new Map(
      members.flatMap(({ id, api_addr: url = this.#learned.get(id) }) =>
        url !== undefined && isUsable(url) ? [[id, url]] : [],
      ),
    );
    const known = new Map(this.#nodes.map((node) => [keyOf(node.url), node]));
    const urls = new Map([...this.#given, ...this.#learned.values()].map((url) => [keyOf(url), url]));
    this.#nodes = Array.from(urls, ([key, url]) => known.get(key) ?? this.#create(url));
  }

  close(): void {
    for (const node of [this.current, ...this.#nodes]) node.close();
  }
}

/** Returns a URL with one name for loopback. */
const keyOf = (url: string): string => new URL(url).href.replace(/\/\/(?:127\.0\.0\.1|\[::1\])(?=[:/])/, "//localhost");

const isLoopback = (url: string): boolean => /\/\/(?:localhost|127(?:\.\d+){3}|0\.0\.0\.0|\[::\])[:/]/.test(keyOf(url));
