import type { ExtensionLoader, SharedMemory } from "./api.ts";
import type { Caller, Heap, ScratchBuffer } from "./heap.ts";
import type { Watchdog } from "./watchdog.ts";
import type { WriteHooks } from "./write-hooks.ts";

/** State and C callbacks that all connections of an instance share. */
export interface InstanceState {
  readonly memory: SharedMemory | null;
  readonly heap: Heap;
  /** Buffer from which SQLite copies bound values and names. */
  readonly bindScratch: ScratchBuffer;
  /** Pointer to two words for results that C functions return by pointer. */
  readonly outPointer: number;
  /** Pointers to C functions. */
  readonly freeFunction: number;
  readonly authorizerFunction: number;
  readonly progressFunction: number;
  /** Makes the hooks at its first call. */
  writeHooks(): WriteHooks;
  /** Null: no extensions were loaded. */
  readonly extensions: ExtensionLoader | null;
  createWatchdog(): Watchdog;
  /** Lets the instance go on without a connection that was aborted. Returns false if the instance is to be replaced instead. */
  isolate(aborted: Caller): boolean;
  onClosed(number: number): void;
}
