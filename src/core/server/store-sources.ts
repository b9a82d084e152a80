import type { GoogleAddresses, StoreSources } from "../backup/objects/mod.ts";
import { type RuntimePorts, ThreadFiles } from "../ports/mod.ts";

/** Returns the addresses from which Google's own tools get tokens. */
function googleAddresses({ process: system }: Pick<RuntimePorts, "process">): GoogleAddresses {
  const host = system.env("GCE_METADATA_HOST") || "metadata.google.internal";
  return { tokens: "https://oauth2.googleapis.com/token", metadata: `http://${host}` };
}

/** Returns the dependencies of backup stores. `dirs` is the file API for stores that are local directories. */
export function storeSources(ports: RuntimePorts, dirs = new ThreadFiles(ports).files): StoreSources {
  const { files, sftp, findAwsKeys, process: system } = ports;
  const env = (name: string): string | undefined => system.env(name);
  return {
    ports,
    os: system.os,
    files,
    dirs,
    sftp,
    findAwsKeys,
    google: googleAddresses(ports),
    env,
  };
}
