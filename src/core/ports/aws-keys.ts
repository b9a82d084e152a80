/** Keys of an AWS user or role. */
export interface AwsKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Only for temporary keys. */
  readonly sessionToken: string | null;
}

export interface FoundAwsKeys extends AwsKeys {
  /** Unix time, or null if the keys don't expire. */
  readonly expiresMs: number | null;
}

/**
 * Gets new keys from the first source that this machine has: a web identity, a profile, the container's role or the instance's role. Rejects
 * with the cause, which quotes no secret, if that source fails, and at once on abort. `region` selects the token service.
 */
export type FindAwsKeys = (region: string, signal: AbortSignal) => Promise<FoundAwsKeys>;
