import { assert, type LogIndex, requestId } from "../../base/mod.ts";
import type { LossReason, NodeEffect, RefusalReason } from "../../consensus/node/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import type { CancelToken, ThreadResult } from "../../storage/work/mod.ts";

/** An effect with which the node ends a request that runs no statements. */
export type NodeReply = Extract<
  NodeEffect,
  { type: "completed" | "decline" | "tell-index" | "answer-checkpoint" | "refuse-install" }
>;

/** No cell has this slot, so any use of the token throws. */
const noToken: CancelToken = { slot: -1, key: 0 };

/**
 * One request in progress, from its arrival to its last byte. These methods report its events. Each kind of request
 * overrides those that can happen to it.
 */
export abstract class Task {
  /** 0 until the request is admitted. */
  id = requestId(0);
  /** Cancels the request in the worker threads. The request gets it when it is admitted. */
  cancelToken = noToken;
  /** The client's connection, or null if there is none to watch. */
  readonly connection: ConnectionInfo | null;
  /** Whether the request was already there at the last check of connections. */
  isOld = false;
  /** The named database among whose requests it counts. */
  readonly namedDatabase: string | undefined;

  constructor(connection: ConnectionInfo | null, namedDatabase?: string) {
    this.connection = connection;
    this.namedDatabase = namedDatabase;
  }

  /** The node has refused the request. Nothing happened. */
  abstract refused(reason: RefusalReason): void;
  /** The client has disconnected, or the node no longer waits. */
  abstract cancel(): void;
  /** The node has failed. A write in the log may still be committed. */
  abstract nodeFailed(reason: string): void;

  /** True if the client has disconnected. */
  get isAbandoned(): boolean {
    return this.connection?.isClosed() === true;
  }
  /** Returns for how long the client has not read waiting data. */
  idleMs(_nowMs: number): number {
    return 0;
  }
  /** Time has passed. Ends a request that has waited longer than its client wants. */
  checkTime(_nowMs: number): void {}
  /** The node allows the read. `strongIndex` is the entry of a strong read, or 0. */
  read(strongIndex: LogIndex): void {
    assert(false, `request ${this.id} reads nothing at ${strongIndex}`);
  }
  /** A worker thread has run the request. */
  result(result: ThreadResult): void {
    assert(false, `request ${this.id} has no ${result.type} result`);
  }
  /** Its group or install is in the log, but may be removed by another leader. */
  outcomeUnknown(reason: LossReason): void {
    assert(false, `request ${this.id} is in no group: ${reason}`);
  }
  /** Its image, its settings or its direct write are committed. */
  installed(): void {
    this.answered({ type: "completed", request: this.id });
  }

  answered({ type }: NodeReply): void {
    assert(false, `request ${this.id} expects no ${type}`);
  }
}
