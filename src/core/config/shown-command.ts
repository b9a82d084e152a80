/** Command lines and the values of flags as logs and status pages may show them: without the parts in which people put secrets. */
import { withoutSecrets } from "../base/mod.ts";
import type { Process } from "../ports/mod.ts";

/** An object or a list, but not an IPv6 address in brackets. */
const inlineJson = /(?:\{|\[\s*["{]).*/s;
/** The login may have any character, because people forget to escape passwords. */
const urlParts = /([a-z][a-z\d]*):\/\/(.*@)?([^/?#]*)([^?#]*)(.*)/is;

/** Hides inline JSON, the login and parameters of a URL, and the path of a web URL, which is the whole secret of many webhooks. */
export function shownValue(value: string): string {
  return withoutSecrets(value)
    .replace(inlineJson, "{…}")
    .replace(urlParts, (_url, scheme: string, login: string | undefined, host: string, path: string, rest: string) => {
      const isWeb = /^(?:http|ws)s?$/i.test(scheme);
      // An `@` may also be part of a path or a parameter, so what follows the last one need not be the host.
      if (/[/?#]/.test(login ?? "")) return `${scheme}://…`;
      const shownPath = isWeb && path.length > 1 ? "/…" : path;
      return `${scheme}://${login === undefined ? "" : "…@"}${host}${shownPath}${rest === "" ? "" : "?…"}`;
    });
}

/** Returns the command with which this process was started. */
export const shownCommand = ({ executable, commandLine }: Pick<Process, "executable" | "commandLine">): string[] =>
  [executable, ...commandLine].map(shownValue);
