import { done, failed, messageOf, type Outcome } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import { delay, FileError, type FileHandle, type RuntimePorts } from "../../ports/mod.ts";

/** Sampling interval when profiling a whole run. */
const runIntervalMs = 10;
const shortIntervalMs = 1;

/** Profiles of a whole run. A field is null if that profile is not configured. */
interface RunProfiles {
  readonly cpuFile: FileHandle | null;
  readonly heapFile: FileHandle | null;
  /** Ends the CPU profile and returns it. */
  readonly endCpu: (() => Promise<string>) | null;
}

const noProfiles: RunProfiles = { cpuFile: null, heapFile: null, endCpu: null };

/** Makes profiles of the main thread: of a whole run for `-cpu-profile` and `-mem-profile`, or of some seconds on request. */
export class Profiles {
  readonly #ports: Pick<RuntimePorts, "files" | "profiler" | "timers">;
  readonly #files: Pick<Config, "cpuProfileFile" | "heapProfileFile">;
  #run = noProfiles;
  #isSampling = false;
  /** Ends profiles that clients wait for. */
  readonly #closing = new AbortController();

  constructor(
    ports: Pick<RuntimePorts, "files" | "profiler" | "timers">,
    files: Pick<Config, "cpuProfileFile" | "heapProfileFile">,
  ) {
    this.#ports = ports;
    this.#files = files;
  }

  /** Creates the files and starts sampling. The error says which file can't be created. */
  async start(): Promise<Outcome<null>> {
    const { cpuProfileFile, heapProfileFile } = this.#files;
    const cpuFile = this.#create("CPU", cpuProfileFile);
    if (!cpuFile.ok) return cpuFile;
    const heapFile = this.#create("memory", heapProfileFile);
    if (!heapFile.ok) return heapFile;
    this.#run = { cpuFile: cpuFile.value, heapFile: heapFile.value, endCpu: null };
    if (cpuFile.value === null) return done(null);
    // Bun can make one CPU profile at a time.
    this.#isSampling = true;
    this.#run = { ...this.#run, endCpu: await this.#ports.profiler.sampleCpu(runIntervalMs) };
    return done(null);
  }

  /** Writes the profiles of the run. */
  async finish(): Promise<void> {
    const { cpuFile, heapFile, endCpu } = this.#end();
    if (cpuFile !== null && endCpu !== null) {
      cpuFile.writeAt(new TextEncoder().encode(await endCpu()), 0);
      cpuFile.close();
    }
    if (heapFile === null) return;
    let position = 0;
    for await (const chunk of await this.#ports.profiler.heapSnapshot()) {
      heapFile.writeAt(chunk, position);
      position += chunk.length;
    }
    heapFile.close();
  }

  /** Ends the profiles of the run without writing them. */
  cancel(): void {
    const { cpuFile, heapFile, endCpu } = this.#end();
    endCpu?.().catch(() => undefined);
    cpuFile?.close();
    heapFile?.close();
  }

  /** Ends the profiles that clients wait for, and returns those of the whole run. */
  #end(): RunProfiles {
    const run = this.#run;
    this.#run = noProfiles;
    this.#closing.abort();
    return run;
  }

  /** Returns a `.cpuprofile` of the next seconds, or null if one is in progress. */
  async cpu(seconds: number): Promise<string | null> {
    if (this.#isSampling) return null;
    this.#isSampling = true;
    try {
      const end = await this.#ports.profiler.sampleCpu(shortIntervalMs);
      await delay(this.#ports.timers, seconds * 1000, this.#closing.signal);
      return await end();
    } finally {
      this.#isSampling = false;
    }
  }

  /** Returns a `.heapsnapshot`. */
  async heap(): Promise<ReadableStream<Uint8Array>> {
    const chunks = (await this.#ports.profiler.heapSnapshot())[Symbol.asyncIterator]();
    return new ReadableStream({
      async pull(controller) {
        const next = await chunks.next();
        if (next.done === true) controller.close();
        else controller.enqueue(next.value);
      },
      async cancel() {
        await chunks.return?.();
      },
    });
  }

  #create(kind: string, path: string | null): Outcome<FileHandle | null> {
    if (path === null) return done(null);
    try {
      const file = this.#ports.files.open(path, "create");
      file.truncate(0);
      return done(file);
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      return failed(`failed to create ${kind} profile file at ${path}: ${messageOf(error)}`);
    }
  }
}
