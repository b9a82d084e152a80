import { messageOf } from "../base/mod.ts";
import { dirInUse, type FileError, heldFileHint } from "../ports/mod.ts";

/** Returns the listen error with a hint on how to fix it. `flag` is the flag that sets the address. */
export function listenError(error: unknown, flag: string, os: string): string {
  const reason = messageOf(error);
  if (reason.endsWith("address already in use"))
    return `${reason}; stop the program that has this port, or choose another one with ${flag}`;
  if (reason.endsWith("permission denied") && os === "windows")
    return `${reason}; Windows or another program has reserved this port, so choose another one with ${flag}`;
  if (reason.endsWith("permission denied")) return `${reason}; choose a port above 1023 with ${flag}`;
  if (/(?:no such host|cannot assign requested address)$/.test(reason))
    return `${reason}; ${flag} needs an address of this machine, and its -adv-addr the one that others use`;
  return reason;
}

const dirHints: Readonly<Record<string, string>> = {
  EACCES: "choose a directory that this user can write to",
  EPERM: "choose a directory that this user can write to",
  EROFS: "choose a directory on a writable disk",
  ENOTDIR: "choose a directory, not a file",
};

/** Windows reports EPERM both for a missing permission and for a file that is in use. */
const windowsHints: Readonly<Record<string, string>> = {
  EPERM: "check that this user can write there, and that no other program, such as a virus scanner, has the file open",
  EBUSY: heldFileHint,
  ENOENT: "check that the drive or share exists",
};

/** Returns the data directory's error with a hint on how to fix it. */
export function dirError(error: FileError, os: string): string {
  const hint = (os === "windows" ? windowsHints[error.code] : undefined) ?? dirHints[error.code];
  return hint === undefined || error.message.endsWith(hint) ? error.message : `${error.message}; ${hint}`;
}

/** Returns the locking error with a hint on how to fix it. */
export const lockError = (reason: string): string =>
  reason === dirInUse ? `${reason}; each node needs its own data directory` : reason;
