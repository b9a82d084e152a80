import { assert, type LogIndex, requestId } from "../../base/mod.ts";
import type { LossReason, NodeEffect, RefusalReason } from "../../consensus/node/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { SchemaStatement } from "../../sql/statistics/mod.ts";
import type { CancelToken, ThreadResult } from "../../storage/work/mod.ts";
import type { Sender } from "../audit/mod.ts";
import type { Activity } from "./activity.ts";

/** An effect with which the node ends a request that runs no statements. */
export type NodeReply = Extract<
  NodeEffect,
  { type: "completed" | "decline" | "tell-index" | "answer-checkpoint" | "refuse-install" }
>;

/** The slot is out of range, so any use of this token throws. */
const noToken: CancelToken = { slot: -1, key: 0 };

/**
 * One request in flight, from its arrival to its last byte. Each method is an event in the request's life, and subclasses override those
 * that can occur for them.
 */
export abstract class Task {
  /** 0 until the request is admitted. */
  id = requestId(0);
  /** Cancels the request in the worker threads. Assigned on admission. */
  cancelToken = noToken;
  /** The client's connection, or null if there is none to watch. */
  readonly connection: ConnectionInfo | null;
  /** Monotonic time of the first periodic check that found the request. It stands in for the arrival, so that short requests read no clock. */
  firstCheckMs: number | null = null;
  /** The named database whose share of requests this one counts against. */
  readonly namedDatabase: string | undefined;
  /** The schema changes that await the outcome of their commit. */
  schemaStatements: readonly SchemaStatement[] | null = null;

  constructor(connection: ConnectionInfo | null, namedDatabase?: string) {
    this.connection = connection;
    this.namedDatabase = namedDatabase;
  }

  /** The node has refused the request, which had no effect. */
  abstract refused(reason: RefusalReason): void;
  /** The client has disconnected, or the node no longer waits. */
  abstract cancel(): void;
  /** The node has failed. A write in the log may still be committed. */
  abstract nodeFailed(reason: string): void;

  /** The database for which the request needs the writer, with "" for the default one or the cluster. Null if it does not. */
  get writerUser(): string | null {
    return null;
  }
  /** True for a write that the writer has started, and that has no time left to start again. */
  get mustKeepWriter(): boolean {
    return false;
  }
  /** Null unless this is an unfinished write that its database's share of the writer has let through. */
  get writeStage(): "running" | "locked-out" | null {
    return null;
  }
  /** Returns null for a request that is not listed, because it is the node's own business or a part of something that is. */
  describe(): Activity | null {
    return null;
  }
  /** Returns the sender of a queued write by its position, or with null that of the whole request. */
  senderOf(_part: number | null): Sender | undefined {
    return this.connection ?? undefined;
  }
  /** A named database was dropped or renamed. */
  vacated(_name: string): void {}
  /** True if the client has disconnected. */
  get isAbandoned(): boolean {
    return this.connection?.isClosed() === true;
  }
  /** Returns how long response data has been waiting for the client to read it. */
  idleMs(_nowMs: number): number {
    return 0;
  }
  /** Called periodically, to enforce the request's timeout. */
  checkTime(_nowMs: number): void {}
  /** The read may start. `strongIndex` is the index of a strong read's no-op entry, or 0. */
  read(strongIndex: LogIndex): void {
    assert(false, `request ${this.id} reads nothing at ${strongIndex}`);
  }
  /** A worker thread has run the request. */
  result(result: ThreadResult): void {
    assert(false, `request ${this.id} has no ${result.type} result`);
  }
  /** The write was logged, but a new leader may or may not commit it. */
  outcomeUnknown(reason: LossReason): void {
    assert(false, `request ${this.id} is in no group: ${reason}`);
  }
  /** The request's database install, settings change or direct write is committed. */
  installed(): void {
    this.answered({ type: "completed", request: this.id });
  }

  answered({ type }: NodeReply): void {
    assert(false, `request ${this.id} expects no ${type}`);
  }
}
