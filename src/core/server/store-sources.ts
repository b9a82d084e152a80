import type { AwsEnvironment, GoogleAddresses, StoreSources } from "../backup/objects/mod.ts";
import { type RuntimePorts, ThreadFiles } from "../ports/mod.ts";

/** Returns where to look for AWS credentials: files, and the endpoints that AWS's own tools use. */
function awsEnvironment({ files, process: system }: Pick<RuntimePorts, "files" | "process">): AwsEnvironment {
  const env = (name: string): string | undefined => system.env(name);
  const tokenService = env("AWS_ENDPOINT_URL_STS") || env("AWS_ENDPOINT_URL") || null;
  const instanceMetadata = env("AWS_EC2_METADATA_SERVICE_ENDPOINT") || "http://169.254.169.254";
  const addresses = { tokenService, containers: "http://169.254.170.2", instanceMetadata };
  return { files, addresses, env };
}

/** Returns the addresses from which Google's own tools get tokens. */
function googleAddresses({ process: system }: Pick<RuntimePorts, "process">): GoogleAddresses {
  const host = system.env("GCE_METADATA_HOST") || "metadata.google.internal";
  return { tokens: "https://oauth2.googleapis.com/token", metadata: `http://${host}` };
}

/** Returns the dependencies of backup stores. `dirs` is the file API for stores that are local directories. */
export function storeSources(ports: RuntimePorts, dirs = new ThreadFiles(ports).files): StoreSources {
  const { files, sftp, process: system } = ports;
  const env = (name: string): string | undefined => system.env(name);
  return {
    ports,
    os: system.os,
    files,
    dirs,
    sftp,
    aws: awsEnvironment(ports),
    google: googleAddresses(ports),
    env,
  };
}
