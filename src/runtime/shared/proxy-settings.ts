import process from "node:process";

type Environment = Readonly<Record<string, string | undefined>>;

const proxyNames = ["HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "grpc_proxy"];
const exemptionNames = ["NO_PROXY", "no_proxy"];

/** Returns an environment's proxy variables. A proxy without a scheme gets `http://` as in Go, because the runtimes would ignore or reject it. */
export function proxySettings(env: Environment): Record<string, string> {
  const settings: Record<string, string> = {};
  for (const name of [...proxyNames, ...exemptionNames]) {
    const value = env[name]?.trim();
    if (value) settings[name] = proxyNames.includes(name) && !value.includes("://") ? `http://${value}` : value;
  }
  return settings;
}

/** For gRPC, which reads the environment itself. Only the command may call this, because the library's environment is the application's. */
export function completeProxyVariables(): void {
  Object.assign(process.env, proxySettings(process.env));
}
