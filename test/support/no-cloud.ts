import { devNull } from "node:os";

/** The discard port, on which nothing listens. */
const nowhere = "127.0.0.1:9";

/**
 * The environment of every test and of the nodes that it starts. A store without credentials would otherwise use the developer's, or ask a
 * cloud's metadata service or token service for some. Tests of those sources replace single variables with the addresses of their mocks.
 */
export const noCloudEnvironment: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    Object.keys(process.env).flatMap((name) => (/^(?:AWS|LITESTREAM)_/.test(name) ? [[name, ""]] : [])),
  ),
  AWS_CONFIG_FILE: devNull,
  AWS_SHARED_CREDENTIALS_FILE: devNull,
  AWS_ENDPOINT_URL: `http://${nowhere}`,
  AWS_EC2_METADATA_DISABLED: "true",
  // A profile with `credential_source` asks the metadata service even if it is disabled.
  AWS_EC2_METADATA_SERVICE_ENDPOINT: `http://${nowhere}`,
  GOOGLE_APPLICATION_CREDENTIALS: "",
  GCE_METADATA_HOST: nowhere,
};
