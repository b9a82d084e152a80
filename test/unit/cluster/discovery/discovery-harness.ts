/** Ports of discovery in memory. Nothing leaves the process. */
import { createJoinAddresses, type JoinAddresses } from "../../../../src/core/cluster/discovery/mod.ts";
import type { DnsService, HttpClientRequest } from "../../../../src/core/ports/mod.ts";
import { configOf } from "../../../support/config-fixture.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

export class DiscoveryHarness {
  readonly files = new FaultyFiles();
  readonly env: Record<string, string> = {};
  readonly output: string[] = [];
  readonly requests: HttpClientRequest[] = [];
  /** Names whose SRV records were asked for. */
  readonly asked: string[] = [];
  readonly services = new Map<string, readonly DnsService[]>();
  hostname = "pod";
  /** Returns the body of the store's response, or throws. */
  answer: (request: HttpClientRequest) => string = () => "{}";

  put(path: string, text: string): void {
    this.files.put(path, new TextEncoder().encode(text));
  }

  /** Rejects with the error that would abort the node's startup. */
  async open(mode: string, settings: object | string = ""): Promise<JoinAddresses> {
    const text = typeof settings === "string" ? settings : JSON.stringify(settings);
    const founders = mode.startsWith("dns") ? ["-bootstrap-expect=3"] : [];
    const config = configOf(["-disco-mode", mode, "-disco-config", text, ...founders]);
    const self = { id: "n1", api_addr: "http://n1:4001", addr: "n1:4002" };
    const opened = await createJoinAddresses(config, self, {
      files: this.files,
      clock: { nowMs: () => 1, monotonicMs: () => 1 },
      timers: { after: () => () => undefined, soon: (run) => queueMicrotask(run) },
      process: { env: (name) => this.env[name], networkInterfaces: () => [], hostname: this.hostname, os: "linux" },
      log: { log: (_, line) => void this.output.push(line) },
      dns: {
        addresses: async (host) => [host],
        services: async (name) => {
          this.asked.push(name);
          return this.services.get(name) ?? Promise.reject(new Error(`no such name: ${name}`));
        },
      },
      httpClient: {
        request: async (request) => {
          this.requests.push(request);
          return { status: 200, statusText: "", headers: new Map(), body: new Blob([this.answer(request)]).stream() };
        },
      },
    });
    if (!opened.ok) throw new Error(opened.error);
    return opened.value;
  }

  /** Returns the first request of a node with these settings. */
  async firstRequest(mode: string, settings: object | string = ""): Promise<HttpClientRequest | undefined> {
    await (await this.open(mode, settings)).update();
    return this.requests[0];
  }
}
