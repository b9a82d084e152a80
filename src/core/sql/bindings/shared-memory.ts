/** A final check of the process's memory before an instance grows. */
export interface GrowthCheck {
  /** Returns false if the process can't afford `bytes` more. `isKept` means that they outlive the statement. */
  admit(bytes: number, isKept: boolean): boolean;
  /** Like `admit`, for the small allocations of a small node. Only a process that is about to be killed refuses them. */
  admitOrdinary(bytes: number): boolean;
  /** Reports that the memory of a large instance was freed. */
  freed(): void;
}

/** Memory limit that several instances share. */
export interface SharedMemory {
  /** Default: no check. */
  readonly growth?: GrowthCheck | undefined;
  /** Bytes that each instance may use without a reservation. */
  readonly unsharedBytes: number;
  /** An instance that grows beyond this size is replaced, as is any instance that needs a reservation. */
  readonly keptBytes: number;
  /** Whether an instance of this size is worth replacing now, although it is within the other limits. */
  readonly isOversized?: ((sizeBytes: number) => boolean) | undefined;
  /** Whether the node has too little memory for a second instance in a thread. */
  readonly isSmall: boolean;
  /**
   * Reserves bytes for a database (null for the default one) before an instance or a buffer grows. Returns false if its
   * quota is exhausted; SQLite then fails with "out of memory".
   */
  reserve(bytes: number, database: string | null): boolean;
  release(bytes: number, database: string | null): void;
}
