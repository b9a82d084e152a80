// The subset of the web classes that ports use. The modules in `src/core/tsconfig.json` are compiled against the full classes.
declare class Request {
  private readonly opaque: never;
}
declare class Response {
  private readonly opaque: never;
  readonly status: number;
  readonly headers: { set(name: string, value: string): void };
  readonly body: ReadableStream<Uint8Array> | null;
  constructor(
    body: unknown,
    head: Response | { readonly status: number; readonly headers: Readonly<Record<string, string>> },
  );
}
interface ReadableStreamDefaultController<Chunk> {
  enqueue(chunk: Chunk): void;
  close(): void;
  error(reason: Error): void;
}
declare class ReadableStream<Chunk> {
  constructor(
    source: {
      start?(controller: ReadableStreamDefaultController<Chunk>): void;
      pull(controller: ReadableStreamDefaultController<Chunk>): Promise<void>;
      cancel(): void;
    },
    strategy: { readonly highWaterMark: number },
  );
  getReader(): {
    read(): Promise<
      { readonly done: false; readonly value: Chunk } | { readonly done: true; readonly value?: undefined }
    >;
    cancel(): Promise<void>;
  };
}
declare class AbortSignal {
  readonly aborted: boolean;
  readonly reason: unknown;
  addEventListener(type: "abort", listener: () => void): void;
  removeEventListener(type: "abort", listener: () => void): void;
}
declare class AbortController {
  readonly signal: AbortSignal;
  abort(reason: unknown): void;
}
declare class DOMException {
  private readonly opaque: never;
  constructor(message: string, name: string);
}
