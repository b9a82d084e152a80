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
export const edgeBytes = 100;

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

export type BackupKind = "database" | "dump";

/** The size of a download, and up to `edgeBytes` of each end. */
interface Download {
  readonly head: Uint8Array;
  readonly tail: Uint8Array;
  readonly sizeBytes: number;
}

function isCutOff(kind: BackupKind, { head, tail, sizeBytes }: Download): boolean {
  if (kind === "dump") return !latin1(tail).trimEnd().endsWith("COMMIT;");
  if (head.length < edgeBytes) return true;
  const wholeBytes = declaredBytes(head);
  return Number.isFinite(wholeBytes) && sizeBytes < wholeBytes;
}

/**
 * Throws FileError unless a download is a whole backup. Only its contents can tell, because a gateway may answer with its login page, and a
 * proxy that speaks HTTP/1.0 passes a broken response on as a complete one.
 */
export function checkDownload(kind: BackupKind, download: Download): void {
  const { head, sizeBytes } = download;
  if (!(kind === "dump" ? latin1(head).includes("BEGIN TRANSACTION;") : isSqlite(head)))
    throw new FileError("EIO", `expected a ${kind}, but got ${sizeBytes} bytes of something else: check the address`);
  if (isCutOff(kind, download))
    throw new FileError("EIO", `the download broke off after ${sizeBytes} bytes; try again`);
}

/** Writes a backup or a dump to an output, and closes it. Throws FileError. */
export async function saveBody(output: Output, { body }: HttpClientResponse, kind: BackupKind): Promise<void> {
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
    checkDownload(kind, { head, tail, sizeBytes });
    output.finish(kind === "database");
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
  const sizeBytes = file.sizeBytes();
  const modifiedMs = files.modifiedMs(path);
  let position = 0;
  const stream = new ReadableStream<Uint8Array>(
    {
      pull: (controller) => {
        const chunk = new Uint8Array(chunkBytes);
        const read = file.readAt(chunk, position);
        position += read;
        // The pages of a database that is being written don't fit together. Without the last ones, the node loads nothing.
        if (isSqlite(head) && (files.modifiedMs(path) !== modifiedMs || file.sizeBytes() !== sizeBytes))
          throw new FileError("EBUSY", `${path} changed while it was being sent: stop the program that writes to it`);
        if (read > 0) controller.enqueue(chunk.subarray(0, read));
        if (read < chunkBytes) controller.close();
      },
    },
    { highWaterMark: 0 },
  );
  return {
    head: head.subarray(0, length),
    body: { stream, sizeBytes },
    close: () => file.close(),
  };
}
