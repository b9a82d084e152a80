import { fileNameError, joinBytes } from "../../base/mod.ts";
import {
  FileError,
  type Files,
  type HttpClientResponse,
  type Output,
  type Outputs,
  type StreamedBody,
} from "../../ports/mod.ts";
import { declaredBytes } from "../../storage/work/mod.ts";

const chunkBytes = 256 * 1024;
/** How much of each end of a download is kept to tell whether it is complete. This is the size of SQLite's header. */
const edgeBytes = 100;

/** The parts of a session that writing a file needs. */
interface Disk {
  readonly environment: { readonly os: string; readonly outputs: Outputs };
}

/** Throws FileError. */
export function openOutput({ environment }: Disk, path: string, how: "overwrite" | "replace"): Output {
  const fault = fileNameError(path, environment.os);
  if (fault !== null) throw new FileError("EINVAL", fault);
  return environment.outputs[how](path);
}

/** Writes the whole contents of an output, and closes it. Throws FileError. */
export function saveText(output: Output, text: string): void {
  try {
    output.append(new TextEncoder().encode(text));
    output.finish();
  } finally {
    output.close();
  }
}

const latin1 = (bytes: Uint8Array): string => new TextDecoder("latin1").decode(bytes);
export const isSqlite = (head: Uint8Array): boolean => latin1(head).startsWith("SQLite format 3\0");

/** A proxy that speaks HTTP/1.0 passes a broken response on as a complete one, so only the contents can tell. */
function isCutOff(head: Uint8Array, tail: Uint8Array, sizeBytes: number): boolean {
  if (!isSqlite(head))
    return latin1(head).includes("BEGIN TRANSACTION;") && !latin1(tail).trimEnd().endsWith("COMMIT;");
  if (head.length < edgeBytes) return true;
  const wholeBytes = declaredBytes(head);
  return Number.isFinite(wholeBytes) && sizeBytes < wholeBytes;
}

/** Writes a backup or a dump to an output, and closes it. Throws FileError. */
export async function saveBody(output: Output, { body }: HttpClientResponse): Promise<void> {
  try {
    let head: Uint8Array = new Uint8Array(0);
    let tail = head;
    let sizeBytes = 0;
    for await (const chunk of body) {
      output.append(chunk);
      head = joinBytes([head, chunk.slice(0, edgeBytes - head.length)]);
      tail = joinBytes([tail, chunk.slice(-edgeBytes)]).subarray(-edgeBytes);
      sizeBytes += chunk.length;
    }
    if (isCutOff(head, tail, sizeBytes))
      throw new FileError("EIO", `the download broke off after ${sizeBytes} bytes; try again`);
    output.finish(isSqlite(head));
  } finally {
    output.close();
  }
}

/** A file that is sent as a request's body. */
interface SentFile {
  /** The first bytes. */
  readonly head: Uint8Array;
  readonly body: StreamedBody;
  close(): void;
}

/** Throws FileError. */
export function openInput(files: Files, path: string): SentFile {
  if (!files.exists(path)) throw new FileError("ENOENT", `open ${path}: no such file or directory`);
  const file = files.open(path, "read");
  const head = new Uint8Array(16);
  let length: number;
  try {
    length = file.readAt(head, 0);
  } catch (error) {
    file.close();
    if (!(error instanceof FileError) || !["ESPIPE", "EISDIR"].includes(error.code)) throw error;
    throw new FileError(
      error.code,
      `${path} is a pipe or a directory. Name a file, or send a pipe with curl --data-binary @-`,
    );
  }
  let position = 0;
  const stream = new ReadableStream<Uint8Array>(
    {
      pull: (controller) => {
        const chunk = new Uint8Array(chunkBytes);
        const read = file.readAt(chunk, position);
        position += read;
        if (read > 0) controller.enqueue(chunk.subarray(0, read));
        if (read < chunkBytes) controller.close();
      },
    },
    { highWaterMark: 0 },
  );
  return {
    head: head.subarray(0, length),
    body: { stream, sizeBytes: file.sizeBytes() },
    close: () => file.close(),
  };
}
