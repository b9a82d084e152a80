import { done, failed, type Outcome } from "../base/mod.ts";
import { type Address, isLoopback } from "./address.ts";
import type { HubConfig } from "./config.ts";
import type { ParsedFlags } from "./flag-parser.ts";
import { type OptionName, optionTable } from "./option-table.ts";

/** What only a member can do. */
const memberFlags: readonly OptionName[] = [
  "join",
  "join-as",
  "bootstrap-expect",
  "disco-mode",
  "cluster-key",
  "node-cert",
  "raft-cluster-remove-shutdown",
  "replicate",
  "auto-backup",
  "auto-restore",
  "restore-from",
  "cdc-config",
];

const urlPattern = /^(?:ws|http)(s?):\/\/((\[[\da-f:.]+\]|[^\s/:@?#,[\]]+)(?::(\d{1,5}))?(?:[/?][^\s#]*)?)$/i;

/** Validates the flags of a guest. Returns null for any other node. */
export function hubOf(
  { values, given }: ParsedFlags<typeof optionTable>,
  httpAddress: Address,
): Outcome<HubConfig | null> {
  // An unset shell variable must not turn a guest into a database of its own.
  if (!given.has("hub")) {
    const stray = (["hub-token", "hub-ca-cert", "outbox-visible"] as const).find((name) => given.has(name));
    return stray === undefined ? done(null) : failed(`-${stray} needs -hub`);
  }
  const urls = webSocketUrlsOf(values.hub);
  if (!urls.ok) return urls;
  const { "hub-token": tokenFile, "hub-ca-cert": caFile } = values;
  if (tokenFile === "") return failed("-hub needs -hub-token, a file with a token that has the permission replicate");
  if (/^ql[atn]_[\da-f]{32}/.test(tokenFile)) return failed("-hub-token must be the path of a file, not a token");
  if (caFile !== "" && urls.value.every((url) => url.startsWith("ws:")))
    return failed("-hub-ca-cert needs a -hub with wss:// or https://");
  const conflict = memberFlags.find((name) => values[name] !== optionTable[name].initial);
  if (conflict !== undefined) return failed(`-${conflict} is for members of a cluster, so it can't be used with -hub`);
  const showsOutbox = values["outbox-visible"];
  if (showsOutbox && values["http-threads"] !== 0n)
    return failed(
      "-http-threads can't be used with -outbox-visible, because those threads would not see pending writes",
    );
  const error = httpError(values, httpAddress);
  return error === null ? done({ urls: urls.value, tokenFile, caFile: caFile || null, showsOutbox }) : failed(error);
}

/** Returns why the HTTP port can't be secured like this without a cluster key, or null. */
function httpError(values: ParsedFlags<typeof optionTable>["values"], httpAddress: Address): string | null {
  if (values["http-cert"] === "auto" && values["http-key"] === "")
    return "a guest has no cluster key for -http-cert auto, so give it a certificate and -http-key";
  if (values.auth !== "") return null;
  if (values["auth-jwks"] !== "" || values["auth-jwt-key"] !== "") return "on a guest, JWTs also need -auth";
  if (isLoopback(httpAddress) || values["http-verify-client"]) return null;
  return "a guest can't verify the cluster's tokens, so its -http-addr must be on localhost, or it needs -auth";
}

function webSocketUrlsOf(list: string): Outcome<readonly string[]> {
  const urls = new Set<string>();
  // A path may contain commas.
  for (const text of list.split(/,\s*(?=\w+:\/\/)/)) {
    const url = webSocketUrlOf(text);
    if (!url.ok) return url;
    urls.add(url.value);
  }
  return done([...urls]);
}

function webSocketUrlOf(text: string): Outcome<string> {
  const [, secure, rest, host = "", port = "1"] = urlPattern.exec(text) ?? [];
  if (secure === undefined || Number(port) > 65_535)
    return failed("-hub must be a URL without credentials, such as wss://hub.example.com, or several with commas");
  if (secure === "" && !isLoopback({ host: host.replace(/^\[|\]$/g, "") }))
    return failed("-hub must start with wss:// or https:// unless it is on localhost, so that the token is encrypted");
  return done(`ws${secure.toLowerCase()}://${rest}`);
}
