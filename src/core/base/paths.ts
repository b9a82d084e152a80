/** The rules for paths that differ between systems. `os` is Go's name of the system, as in `Process`. */

/**
 * Converts a path of Windows to forward slashes, which Windows accepts too, so that the core can join and split all paths on "/". The
 * prefix `\\?\` of a drive or share is dropped, because only backslashes may follow it. On other systems a backslash is part of a name.
 */
export function withSlashes(path: string, os: string): string {
  if (os !== "windows") return path;
  return path
    .replaceAll("\\", "/")
    .replace(/^\/\/[?.]\/(?:(?=[a-z]:)|(UNC\/))/i, (_, share) => (share ? "//" : ""))
    .replace(/^[a-z]:/, (drive) => drive.toUpperCase());
}

/** Returns whether a path with forward slashes is absolute. On Windows that takes a drive or a server: `/data` and `C:data` are not. */
export const isAbsolute = (path: string, os: string): boolean =>
  os === "windows" ? /^(?:[a-z]:|\/)\//i.test(path) : path.startsWith("/");

/** Returns the directory of an absolute path. A root keeps its slash, because `C:` means the drive's working directory. */
export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/")).replace(/^(?:[a-z]:)?$/i, "$&/");

/** Returns the `file:` URL of a result of `resolvePath`. The server of a Windows share becomes the URL's host. */
export function fileUrlOf(path: string): string {
  const [, root = "", rest = ""] = /^([a-z]:|\/\/)?(.*)$/is.exec(path) ?? [];
  return `file://${root.endsWith(":") ? `/${root}` : ""}${rest.split("/").map(encodeURIComponent).join("/")}`;
}

/** Windows forbids some characters, takes `:` for a stream inside another file, drops a final dot or space, and reserves devices' names. */
const windowsNameFault = /[<>:"|?*\p{Cc}]|[. ]$|^(?:con|prn|aux|nul|com[1-9]|lpt[1-9]) *(?:\.|$)/iu;

/** Returns an error message if the system forbids any name in this path, or null. */
export function fileNameError(path: string, os: string): string | null {
  if (os !== "windows") return null;
  const belowRoot = withSlashes(path, os).replace(/^(?:[A-Z]:|\/\/[^/]*)/, "");
  const name = belowRoot.split("/").find((one) => one !== "." && one !== ".." && windowsNameFault.test(one));
  return name === undefined ? null : `Windows allows no file named ${name}: choose another name`;
}

/** Returns the user's home directory. On Windows, only shells like Git Bash set `HOME`. */
export const homeOf = (env: (name: string) => string | undefined): string | undefined =>
  env("HOME") || env("USERPROFILE");
