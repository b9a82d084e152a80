/** Command lines and the values of flags as logs and status pages may show them: without the parts in which people put secrets. */
import { withoutSecrets } from "../base/mod.ts";
import type { Process } from "../ports/mod.ts";

/** An object or a list, but not an IPv6 address in brackets. */
const inlineJson = /(?:\{|\[\s*["{]).*/s;
/** The login may have any character, because people forget to escape passwords. */
const urlParts = /([a-z][a-z\d]*):\/\/(.*@)?([^/?#]*)([^?#]*)(.*)/is;

/** Only a store's path is shown, because the path is the whole secret of many webhooks. */
const storeScheme = /^(?:s3|gs|file|sftp)$/i;

/** Hides inline JSON, and the login, path and parameters of a URL. Parameters are hidden even if the scheme was forgotten. */
export function shownValue(value: string): string {
  return withoutSecrets(value)
    .replace(inlineJson, "{…}")
    .replace(urlParts, (_url, scheme: string, login: string | undefined, host: string, path: string, rest: string) => {
      // An `@` may also be part of a path or a parameter, so what follows the last one need not be the host.
      if (/[/?#]/.test(login ?? "")) return `${scheme}://…`;
      const shownPath = !storeScheme.test(scheme) && path.length > 1 ? "/…" : path;
      return `${scheme}://${login === undefined ? "" : "…@"}${host}${shownPath}${rest === "" ? "" : "?…"}`;
    })
    .replace(/\?[\w-]+=.*/s, "?…");
}

/** Returns the command with which this process was started. */
export const shownCommand = ({ executable, commandLine }: Pick<Process, "executable" | "commandLine">): string[] =>
  [executable, ...commandLine].map(shownValue);
