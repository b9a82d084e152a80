/** The request to the thread. There is one at a time. */
export interface CheckPassword {
  readonly password: string;
  /** In bcrypt's format: `$2b$10$…`. */
  readonly hash: string;
}

/** The thread's answer. */
export interface PasswordChecked {
  readonly matches: boolean;
}

/**
 * Starts the program of the thread that checks passwords. Returns the receiver of requests. `post` sends the answers.
 */
export async function startPasswordWorker(
  post: (checked: PasswordChecked) => void,
): Promise<(message: CheckPassword) => void> {
  const { default: bcrypt } = await import("bcryptjs");
  return ({ password, hash }) => post({ matches: bcrypt.compareSync(password, hash) });
}
