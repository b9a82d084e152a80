import type { FileHandle, Files, OpenMode } from "./files.ts";

type FileMethod = Exclude<keyof Files, "open" | "readPipe">;
type HandleMethod = Exclude<keyof FileHandle, "readAt" | symbol>;

/** A call of `Files`, or of the open file with this number. */
export interface FileCall {
  readonly file: number | null;
  readonly name: keyof Files | HandleMethod | "readAt";
  readonly args: readonly unknown[];
}

/** Carries out a call, here or in another thread. Resolves to the method's result, and for `open` to the file's number. */
export type RunFileCall = (call: FileCall) => Promise<unknown>;

/** Asynchronous `Files`, for disks that may be slow to respond, such as network mounts. Calls reject with `FileError`. */
export class AsyncFiles {
  readonly run: RunFileCall;

  constructor(run: RunFileCall) {
    this.run = run;
  }

  call<Name extends FileMethod>(name: Name, ...args: Parameters<Files[Name]>): Promise<ReturnType<Files[Name]>> {
    return this.run({ file: null, name, args }) as Promise<ReturnType<Files[Name]>>;
  }

  async open(path: string, mode: OpenMode): Promise<AsyncFile> {
    return new AsyncFile(this.run, Number(await this.run({ file: null, name: "open", args: [path, mode] })));
  }
}

/** An open file of `AsyncFiles`. */
export class AsyncFile {
  readonly #run: RunFileCall;
  readonly #file: number;

  constructor(run: RunFileCall, file: number) {
    this.#run = run;
    this.#file = file;
  }

  call<Name extends HandleMethod>(
    name: Name,
    ...args: Parameters<FileHandle[Name]>
  ): Promise<ReturnType<FileHandle[Name]>> {
    return this.#run({ file: this.#file, name, args }) as Promise<ReturnType<FileHandle[Name]>>;
  }

  /** Reads up to `lengthMax` bytes, and fewer only at the end of the file. */
  readAt(lengthMax: number, position: number): Promise<Uint8Array<ArrayBuffer>> {
    return this.#run({ file: this.#file, name: "readAt", args: [lengthMax, position] }) as Promise<
      Uint8Array<ArrayBuffer>
    >;
  }
}

/** Returns a function that carries out calls, and throws their errors. */
export function fileCalls(files: Files): (call: FileCall) => unknown {
  const open = new Map<number, FileHandle>();
  let lastFile = 0;
  return ({ file, name, args }) => {
    if (name === "open") {
      const [path, mode] = args as Parameters<Files["open"]>;
      open.set(++lastFile, files.open(path, mode));
      return lastFile;
    }
    const target = file === null ? files : open.get(file);
    if (target === undefined) throw new Error("the file is closed");
    if (file !== null && name === "close") open.delete(file);
    if (name !== "readAt") return Reflect.apply(Reflect.get(target, name), target, args);
    const [lengthMax, position] = args as readonly [number, number];
    const bytes = new Uint8Array(lengthMax);
    return bytes.subarray(0, Reflect.apply(Reflect.get(target, name), target, [bytes, position]));
  };
}

/** Returns files whose calls block this thread. */
export function blockingFiles(files: Files): AsyncFiles {
  const run = fileCalls(files);
  return new AsyncFiles(async (call) => run(call));
}
