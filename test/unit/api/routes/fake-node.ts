import { randomFillSync } from "node:crypto";
import type { AnsweredRequest, HttpConfig } from "../../../../src/core/api/http/mod.ts";
import { type App, createApp } from "../../../../src/core/api/routes/mod.ts";
import { type Authorizer, Revocations } from "../../../../src/core/auth/mod.ts";
import { createMetrics, Registry } from "../../../../src/core/metrics/mod.ts";
import { answerRequest, FileError } from "../../../../src/core/ports/mod.ts";
import type { Service } from "../../../../src/core/service/mod.ts";
import { plainFailure } from "../../../../src/core/sql/results/mod.ts";
import { gunzip } from "../../../../src/runtime/shared/gunzip.ts";

/** A call of the service: the method's name and its first argument. */
export interface Call {
  readonly name: keyof Service;
  readonly argument: unknown;
}

export const encoder = new TextEncoder();
export const bytesOf = (text: string): Uint8Array<ArrayBuffer> => encoder.encode(text);

/** Returns a stream of these chunks. */
export function streamOf(...chunks: readonly (string | Uint8Array)[]): ReadableStream<Uint8Array> {
  const left = [...chunks];
  return new ReadableStream<Uint8Array>({
    pull(controller) {
      const chunk = left.shift();
      if (chunk === undefined) controller.close();
      else controller.enqueue(typeof chunk === "string" ? bytesOf(chunk) : chunk);
    },
  });
}

/** Reads a whole stream as text. */
export const textOf = (stream: ReadableStream<Uint8Array>): Promise<string> => new Response(stream).text();

/** Whether a call is the read that follows a load of SQL text. The fake has no schema to check. */
function isSchemaCheck(argument: unknown): boolean {
  const { body } = Object(argument);
  return body instanceof Uint8Array && new TextDecoder().decode(body).includes("pragma_table_xinfo(stored.name)");
}

/** The API of a node whose service gives fixed replies and records its calls. */
export class FakeNode {
  readonly calls: Call[] = [];
  readonly failures: unknown[] = [];
  readonly notices: string[] = [];
  readonly metrics = createMetrics();
  readonly registry = new Registry();
  readonly logged: AnsweredRequest[] = [];
  readonly service: Service;
  readonly config: HttpConfig;
  readonly app: App;
  monotonicMs = 1000;

  constructor(answers: Partial<Service> = {}, config: Partial<HttpConfig> = {}) {
    const service: Service = {
      submit: async () => ({ type: "json", body: bytesOf('{"results":[]}'), failure: null, statements: 0 }),
      enqueue: async () => ({ type: "queued", sequenceNumber: 2n ** 60n, error: null }),
      analyse: async () => ({
        type: "json",
        body: bytesOf('{"results":[]}'),
        failure: plainFailure("no"),
        statements: 0,
      }),
      watch: async () => ({ type: "stream", body: streamOf("event: position\n") }),
      changes: async () => ({ type: "stream", body: streamOf("event: position\n") }),
      tokens: async () => ({ type: "no-leader" }),
      workload: async () => ({ type: "not-open" }),
      rejections: async () => ({ type: "done", value: {} }),
      outbox: async () => ({ type: "done", value: { count: 0 } }),
      lease: async () => ({ type: "no-leader" }),
      backup: async () => ({ type: "stream", body: streamOf("SQLite ", "format 3"), servedBy: "here:4001" }),
      loadFile: async () => ({ type: "done", servedBy: "here:4001", warning: null }),
      boot: async () => ({ type: "done", warning: null }),
      remove: async () => ({ type: "done", servedBy: "here:4001" }),
      changeRole: async () => ({ type: "done", servedBy: "here:4001" }),
      stepdown: async () => ({ type: "done", servedBy: "here:4001" }),
      snapshot: async () => ({ type: "taken" }),
      reap: async () => ({ type: "reaped", snapshots: 3, wals: 2 }),
      nodes: async () => ({ type: "nodes", nodes: [] }),
      cluster: async () => ({ type: "cluster", report: { nodes: [] } }),
      followCluster: async () => ({ type: "stream", body: streamOf("event: cluster\n") }),
      memberUrls: () => [],
      isRecordingChanges: () => false,
      usesDatabases: () => false,
      leader: async () => ({ type: "no-leader" }),
      readiness: async () => ({ type: "ready" }),
      status: async () => ({ type: "status", report: {} }),
      processVars: () => ({ commandLine: ["quolite", "-fk"], memory: { heapUsed: 1 } }),
      cpuProfile: async () => "{}",
      heapProfile: async () => streamOf("{}"),
      measure: async () => undefined,
      ...answers,
    };
    this.service = new Proxy(service, {
      get:
        (target, name: keyof Service) =>
        (argument: unknown, ...rest: unknown[]) => {
          if (!isSchemaCheck(argument)) this.calls.push({ name, argument });
          return Reflect.apply(target[name], target, [argument, ...rest]);
        },
    });
    this.config = {
      versionHeader: "v10.3.0",
      servedBy: "here:4001",
      allowOrigin: null,
      nodeId: "n1",
      listener: { names: [], port: 4001, hasTls: false, isLoopback: false },
      authorizer: null,
      gunzip,
      revocations: new Revocations(() => false, { after: () => () => undefined, soon: () => undefined }),
      userOf: () => null,
      takesTokens: false,
      takesPasswords: true,
      entropy: { fill: (bytes) => void randomFillSync(bytes) },
      bodyBytesMax: 1_000_000,
      bodiesBytesMax: 4_000_000,
      temporaryFiles: {
        open: () => {
          throw new FileError("ENOSPC", "no space left on device");
        },
        freeBytes: () => 0,
      },
      readTimeoutMs: 0,
      clock: { nowMs: () => 0, monotonicMs: () => this.monotonicMs },
      timers: { after: () => () => undefined, soon: (run) => void setImmediate(run) },
      metrics: this.metrics,
      registry: this.registry,
      samples: { node: { startedMs: 1, hasWebhook: false }, intervalMs: 10_000, metrics: [], retained: async () => [] },
      answered: (request) => this.logged.push(request),
      notice: (text) => this.notices.push(text),
      failed: (error) => this.failures.push(error),
      ...config,
    };
    this.app = createApp(this.service, this.config);
  }

  /** Sends a request as a server does: to the fast path first. */
  async send(method: string, path: string, init: RequestInit = {}): Promise<Response> {
    const streaming = init.body instanceof ReadableStream ? ({ duplex: "half" } as const) : {};
    const headers = new Headers(init.headers);
    // `Request` labels every string body as text/plain.
    if (typeof init.body === "string" && /^[[{]/.test(init.body) && !headers.has("content-type"))
      headers.set("content-type", "application/json");
    const request = new Request(`http://here:4001${path}`, { method, ...init, headers, ...streaming });
    return answerRequest(this.app, request, { isClosed: () => false, remoteAddress: "127.0.0.1" });
  }

  get(path: string): Promise<Response> {
    return this.send("GET", path);
  }

  post(path: string, body: RequestInit["body"] = "[]", headers: Record<string, string> = {}): Promise<Response> {
    return this.send("POST", path, { body: body ?? null, headers });
  }

  /** The argument of the only call. Throws if there were none or several. */
  get asked(): unknown {
    if (this.calls.length !== 1) throw new Error(`${this.calls.length} calls`);
    return this.calls[0]?.argument;
  }
}

/** Allows requests whose `Authorization` header lists every permission that they need. */
export const listAuthorizer: Authorizer = ({ authorization }, permissions) =>
  permissions.every((permission) => authorization?.split(" ").includes(permission)) ? "allow" : "deny";
