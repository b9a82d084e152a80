/** Scripted responses of an object store. Nothing leaves the process, and timers fire immediately. */

import type { StorePorts, StoreSources } from "../../../../src/core/backup/objects/mod.ts";
import {
  blockingFiles,
  HttpClientError,
  type HttpClientFault,
  type HttpClientRequest,
  SftpError,
} from "../../../../src/core/ports/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

export interface Asked {
  /** `PUT https://host/path?query` */
  readonly line: string;
  readonly headers: HttpClientRequest["headers"];
  readonly body: string;
}

export interface Answer {
  readonly status?: number;
  /** By default only an ETag, which a store sends with every object. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The request fails. */
  readonly fault?: HttpClientFault;
  /** The body fails with a connection reset after its content. */
  readonly isCut?: boolean;
}

/** The response to a HEAD request for an S3 object of this size. */
export const sized = (sizeBytes: number): Answer => ({ headers: { "content-length": String(sizeBytes), etag: '"e"' } });

/** Ports for stores, with an HTTP client that gives `answers` in order and records requests. */
export class StoreHarness {
  readonly asked: Asked[] = [];
  readonly pausesMs: number[] = [];
  nowMs = Date.UTC(2026, 0, 5, 10, 30);
  readonly #answers: Answer[];

  constructor(answers: readonly Answer[]) {
    this.#answers = [...answers];
  }

  get ports(): StorePorts {
    return {
      clock: { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
      entropy: { fill: (into) => void into.fill(7) },
      timers: {
        // A response arrives before its request's timeout fires, which cancels that timer.
        after: (delayMs, run) => {
          const timer = setTimeout(() => {
            this.pausesMs.push(delayMs);
            run();
          });
          return () => clearTimeout(timer);
        },
        soon: (run) => queueMicrotask(run),
      },
      httpClient: {
        request: async ({ method, url, headers, body }) => {
          const text = body instanceof Uint8Array ? new TextDecoder().decode(body.subarray(0, 10_000)) : "";
          this.asked.push({ line: `${method} ${url}`, headers, body: text });
          const answer = this.#answers.shift();
          if (answer === undefined) throw new HttpClientError("invalid-request", `no answer for ${method} ${url}`);
          if (answer.fault !== undefined) throw new HttpClientError(answer.fault, answer.fault);
          return {
            status: answer.status ?? 200,
            statusText: "",
            headers: new Map(Object.entries(answer.headers ?? { etag: '"e"' })),
            body: bodyOf(answer),
          };
        },
      },
    };
  }

  /** True once every scripted response has been used. */
  get isOver(): boolean {
    return this.#answers.length === 0;
  }
}

/** Returns the dependencies for opening a store, with scripted responses and an empty disk. */
export function sourcesOf(harness: StoreHarness, variables: Readonly<Record<string, string>> = {}): StoreSources {
  const files = new FaultyFiles();
  const env = (name: string): string | undefined => variables[name];
  const findAwsKeys = () => Promise.reject(new Error("no AWS keys here"));
  const sftp = { connect: () => Promise.reject(new SftpError("failed", "no SSH servers here")) };
  const [dirs, google] = [blockingFiles(files), { tokens: "", metadata: "" }];
  return { ports: harness.ports, os: "linux", sftp, files, dirs, findAwsKeys, google, env };
}

function bodyOf({ body = "", isCut = false }: Answer): ReadableStream<Uint8Array> {
  let isRead = false;
  return new ReadableStream({
    pull(controller) {
      if (!isRead && body !== "") controller.enqueue(new TextEncoder().encode(body));
      else if (isCut) controller.error(new HttpClientError("reset", "closed the connection"));
      else controller.close();
      isRead = true;
    },
  });
}
