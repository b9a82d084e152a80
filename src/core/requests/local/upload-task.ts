import { freeBytes } from "../../base/mod.ts";
import type { LossReason, RefusalReason } from "../../consensus/node/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import { type EndOutcome, ownCaller } from "../../service/mod.ts";
import {
  type ErrorReply,
  errorReply,
  plainFailure,
  refusal,
  type TextReply,
  unknownOutcome,
} from "../../sql/results/mod.ts";
import type { CheckedImage } from "../../storage/files/mod.ts";
import { type FromBackground, losesDatabases } from "../../storage/work/mod.ts";
import { type Activity, endedReply, hasEnded, isCommitting } from "./activity.ts";
import { lossTexts } from "./refusal-reply.ts";
import type { RequestContext } from "./request-context.ts";
import type { NodeReply } from "./task.ts";
import { Task } from "./task.ts";

export type UploadOutcome =
  /** `warning` is a message for the uploader, or null. */
  | { readonly type: "installed"; readonly warning: string | null }
  /** The file is not a valid database. Nothing has changed. */
  | { readonly type: "unsound"; readonly reason: string }
  /** Nothing has changed. */
  | { readonly type: "refused"; readonly reason: RefusalReason }
  /** An error about named databases. Nothing has changed. */
  | TextReply
  | ErrorReply;

/** A verified database file that is not in the log yet. */
export interface HeldUpload {
  readonly type: "held";
  readonly image: CheckedImage;
  /** Whether the file contains named databases. */
  readonly hasDatabases: boolean;
  /** Set before the install if the image is the newest state of a lost cluster, whose leases are still valid. */
  isContinuation?: boolean;
  readonly warning: string | null;
  /** Replaces the database by the file, if this node leads. */
  install(): Promise<UploadOutcome>;
  drop(): void;
}

export type UploadMessage = Extract<FromBackground, { type: "upload-credit" | "upload-checked" | "upload-refused" }>;

/** Backpressure: maximum number of chunks in flight to the background thread. */
const windowChunks = 8;

/** The upload of a database file. The background thread stores and verifies it, and a log entry installs it. */
export class UploadTask extends Task {
  /** Null until the file is verified. */
  held: HeldUpload | null = null;
  readonly #host: RequestContext;
  readonly #checkMsMax: () => number;
  /** Resolves when the file is verified, or earlier if the upload fails. */
  readonly #checked = Promise.withResolvers<HeldUpload | UploadOutcome>();
  readonly #ended = Promise.withResolvers<UploadOutcome>();
  /** The named database that the file is for. */
  readonly #database: string | null;
  #isEnded = false;
  #credits = windowChunks;
  #credited: (() => void) | null = null;
  #step: "receiving" | "checking" | "held" | "installing" | "over" = "receiving";

  /** `checkMsMax` is called once the file is complete, and returns the timeout for verifying it, or 0 for none. */
  constructor(
    host: RequestContext,
    connection: ConnectionInfo,
    checkMsMax: () => number,
    database: string | null = null,
  ) {
    super(connection);
    this.#database = database;
    this.#checkMsMax = checkMsMax;
    this.#host = host;
  }

  /** Receives and verifies a file. */
  run(body: ReadableStream<Uint8Array>): Promise<HeldUpload | UploadOutcome> {
    if (this.#host.admit(this)) void this.#passOn(body);
    else this.refused("full");
    return this.#checked.promise;
  }

  /** Streams the body to the background thread, until it ends or the upload is cancelled. */
  async #passOn(body: ReadableStream<Uint8Array>): Promise<void> {
    this.#host.toBackground({ type: "upload-begin", id: this.id });
    const reader = body.getReader();
    try {
      while (this.#step === "receiving") {
        const { done, value } = await reader.read();
        if (this.#step !== "receiving") break;
        if (done) {
          this.#step = "checking";
          const { id, cancelToken } = this;
          this.#host.toBackground({ type: "upload-end", id, cancelToken, timeoutMs: this.#checkMsMax() });
          return;
        }
        if (value.length > 0) await this.#send(value);
      }
      await reader.cancel();
    } catch {
      // The client has interrupted the upload.
      if (this.#step === "receiving") this.cancel();
    }
  }

  /** Resolves when the next chunk may be sent. */
  #send(value: Uint8Array): Promise<void> | undefined {
    // Copy, because transferring a view would transfer its whole underlying buffer.
    const bytes = value.slice();
    freeBytes(value);
    this.#host.toBackground({ type: "upload-chunk", id: this.id, bytes }, [bytes.buffer]);
    this.#credits--;
    if (this.#credits > 0) return undefined;
    return new Promise((resolve) => {
      this.#credited = resolve;
    });
  }

  receive(message: UploadMessage): void {
    switch (message.type) {
      case "upload-credit":
        this.#credits++;
        this.#credited?.();
        break;
      case "upload-checked": {
        const { image, hasDatabases, warning } = message;
        this.#step = "held";
        const actions = { install: () => this.#install(), drop: () => this.cancel() };
        this.held = { type: "held", image, hasDatabases, warning, ...actions };
        if (this.#isEnded) this.cancel();
        else this.#checked.resolve(this.held);
        break;
      }
      case "upload-refused":
        this.#end(
          message.kind === "unsound"
            ? { type: "unsound", reason: message.reason }
            : errorReply(plainFailure(message.reason)),
        );
        break;
    }
  }

  /** Submits the verified file to the log, unless the upload has already ended. */
  async #install(): Promise<UploadOutcome> {
    if (this.#step === "held") {
      this.#step = "installing";
      this.#host.dispatch({ type: "install", request: this.id });
    }
    const end = await this.#ended.promise;
    // A checkpoint turns the image into `db.sqlite`. The client does not wait for that.
    if (end.type === "installed") this.#host.dispatch({ type: "database-replaced" });
    return end;
  }

  override describe(): Activity | null {
    if (this.#isEnded) return null;
    return {
      state: this.held === null ? "loading" : "committing",
      holdsLock: false,
      database: this.#database,
      caller: this.connection ?? ownCaller,
      sql: () => "(load of a database file)",
      end: () => this.#endEarly(),
    };
  }

  #endEarly(): EndOutcome {
    if (this.held !== null) return isCommitting;
    this.#isEnded = true;
    this.#checked.resolve(refusal("FAILED", endedReply.message));
    this.cancel();
    return hasEnded;
  }

  override answered(answer: NodeReply): void {
    if (!("reason" in answer)) this.#end({ type: "installed", warning: this.held?.warning ?? null });
    else if (answer.reason === losesDatabases) this.#end(refusal("CONFLICT", losesDatabases));
    else this.#end(errorReply(plainFailure(answer.reason)));
  }

  override refused(reason: RefusalReason): void {
    if (this.held !== null) this.#host.toBackground({ type: "image-drop", file: this.held.image.file });
    this.#end({ type: "refused", reason });
  }

  override outcomeUnknown(reason: LossReason): void {
    this.#end(errorReply(unknownOutcome(lossTexts[reason])));
  }

  override cancel(): void {
    if (!this.#host.isInProgress(this)) return;
    this.#host.cancelTokens.stop(this.cancelToken);
    if (this.#step === "installing") this.#host.dispatch({ type: "gone", request: this.id });
    if (this.#step === "held") this.refused("gone");
    if (this.#step !== "receiving") return;
    this.#host.toBackground({ type: "upload-drop", id: this.id });
    this.#end({ type: "refused", reason: "gone" });
  }

  override nodeFailed(reason: string): void {
    const isInLog = this.#step === "installing";
    this.#end(errorReply(isInLog ? unknownOutcome(reason) : plainFailure(reason)));
  }

  #end(end: UploadOutcome): void {
    this.#step = "over";
    this.#credited?.();
    this.#checked.resolve(end);
    this.#ended.resolve(end);
    this.#host.end(this);
  }
}
