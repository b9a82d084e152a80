/**
 * Returns a warning if the environment names a proxy that this version of Node can't use. Agents gained proxy support together with
 * `--use-env-proxy`, so this looks for it in `flags`. Contract: "a warning names the proxy variable that an old Node version ignores".
 */
export function proxyWarning(
  environment: Readonly<Record<string, string | undefined>>,
  flags: Pick<ReadonlySet<string>, "has">,
): string | null {
  const named = ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"].find((name) => environment[name]);
  if (named === undefined || flags.has("--use-env-proxy")) return null;
  return `${named} is ignored, and quolite connects directly: proxies need Node 22.21, 24.5 or newer`;
}
