import { done, failed, type Outcome } from "../../base/mod.ts";
import { type HubConfig, type ReadFiles, readNamedFile } from "../../config/mod.ts";

export interface HubAccess {
  readonly secret: string;
  /** PEM. Null: the system's. */
  readonly authorities: string | null;
}

/** Reads the files of `-hub-token` and `-hub-ca-cert`. The first may be the whole response of `POST /tokens/NAME`. */
export function readHubAccess(files: ReadFiles, { tokenFile, caFile }: HubConfig): Outcome<HubAccess> {
  const text = readNamedFile(files, tokenFile);
  if (!text.ok) return failed(`failed to read -hub-token: ${text.error}`);
  // PowerShell saves a command's output as UTF-16.
  const secrets = text.value.replaceAll("\0", "").match(/\bqlt_[0-9a-f]{32,64}\b/g) ?? [];
  const [secret] = secrets;
  if (secret === undefined || secrets.length > 1)
    return failed(
      `-hub-token: expected one secret from POST /tokens/NAME, which starts with qlt_, in ${tokenFile}, found ${secrets.length}`,
    );
  if (caFile === null) return done({ secret, authorities: null });
  const authorities = readNamedFile(files, caFile);
  if (!authorities.ok) return failed(`failed to read -hub-ca-cert: ${authorities.error}`);
  if (!authorities.value.includes("BEGIN CERTIFICATE"))
    return failed(`-hub-ca-cert: expected a PEM certificate in ${caFile}`);
  return done({ secret, authorities: authorities.value });
}
