/** A request to the worker, which handles one at a time. */
export interface CheckPassword {
  readonly password: string;
  /** In bcrypt's format: `$2b$10$…`. */
  readonly hash: string;
}

export interface PasswordChecked {
  readonly matches: boolean;
}

/** Starts the worker that checks passwords, and returns its request handler. Replies are sent through `post`. */
export async function startPasswordWorker(
  post: (checked: PasswordChecked) => void,
): Promise<(message: CheckPassword) => void> {
  const { default: bcrypt } = await import("bcryptjs");
  return ({ password, hash }) => post({ matches: bcrypt.compareSync(password, hash) });
}
