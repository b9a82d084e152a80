/** The sources of AWS credentials. One server on loopback is the store, the proxy and each service that issues keys. */
import { execFile, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor, isWindows } from "../../support/server-process.ts";
import { isFullTier, runtimesFor } from "../../support/tier.ts";

type Texts = Readonly<Record<string, string>>;

const secret = "tiger";
const later = "2100-01-01T00:00:00Z";
const jsonKeys = (id: string): string =>
  JSON.stringify({ Version: 1, AccessKeyId: id, SecretAccessKey: secret, Token: secret, Expiration: later });

function stsAnswer(form: URLSearchParams): readonly [number, string] {
  if (form.get("RoleArn") === "arn:denied")
    return [
      403,
      "<ErrorResponse><Error><Code>AccessDenied</Code><Message>not trusted</Message></Error></ErrorResponse>",
    ];
  const action = form.get("Action");
  const keys = `<AccessKeyId>${action}</AccessKeyId><SecretAccessKey>${secret}</SecretAccessKey><Expiration>${later}</Expiration>`;
  return [
    200,
    `<${action}Response><${action}Result><Credentials>${keys}</Credentials></${action}Result></${action}Response>`,
  ];
}

function answerTo(path: string, body: string): readonly [number, string] {
  if (path === "/") return stsAnswer(new URLSearchParams(body));
  const roleCredentials = {
    accessKeyId: "SSO",
    secretAccessKey: secret,
    sessionToken: secret,
    expiration: Date.parse(later),
  };
  const answers: Texts = {
    "/b/": "<ListBucketResult></ListBucketResult>",
    "/token": JSON.stringify({ accessToken: "renewed", expiresIn: 3600 }),
    "/federation/credentials": JSON.stringify({ roleCredentials }),
    "/container": jsonKeys("Container"),
    "/broken": `{"SecretAccessKey": ${secret}}`,
    "/latest/api/token": "session",
    "/latest/meta-data/iam/security-credentials/": "role",
    "/latest/meta-data/iam/security-credentials/role": jsonKeys("Instance"),
  };
  const answer = answers[path];
  return answer === undefined ? [404, ""] : [200, answer];
}

interface Setting {
  /** In all texts, `$URL` is the server and `$HOME` the home directory. */
  readonly env?: Texts;
  readonly config?: string;
  /** By their paths in the home directory. */
  readonly files?: Texts;
  /** The server answers everything with 403. */
  readonly refuses?: boolean;
}

/** Starts the server and writes the files. The instance always has a role, so that a wrong fallback to it shows. */
async function prepare({ env = {}, config = "", files = {}, refuses = false }: Setting) {
  const requests: string[] = [];
  const storeKeys = new Set<string | undefined>();
  const server = createServer(async (request, response) => {
    const { url = "", headers } = request;
    const { pathname } = new URL(url, "http://localhost");
    const body = await text(request);
    requests.push(`${url} ${body} ${headers.authorization ?? headers["x-amz-sso_bearer_token"]}`);
    if (pathname.startsWith("/b/")) storeKeys.add(/Credential=(\w+)/.exec(headers.authorization ?? "")?.[1]);
    const [status, answer] = refuses ? [403, ""] : answerTo(pathname, body);
    response.writeHead(status).end(answer);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const home = workspace();
  const filled = (value: string): string => value.replaceAll("$URL", url).replaceAll("$HOME", home);
  for (const [name, content] of Object.entries({ ...files, ".aws/config": config })) {
    mkdirSync(dirname(join(home, name)), { recursive: true });
    writeFileSync(join(home, name), filled(content));
  }
  const own = {
    HOME: home,
    AWS_CONFIG_FILE: "",
    AWS_SHARED_CREDENTIALS_FILE: "",
    AWS_ENDPOINT_URL: url,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: url,
    AWS_EC2_METADATA_DISABLED: "false",
    ...env,
  };
  const variables = Object.fromEntries(Object.entries(own).map(([name, value]) => [name, filled(value)]));
  return { requests, storeKeys, variables, home };
}

const replica = "s3://b/p?region=eu-west-1";
const keysOf = (id: string): string => `aws_access_key_id = ${id}\naws_secret_access_key = ${secret}\n`;
const webIdentity = { AWS_WEB_IDENTITY_TOKEN_FILE: "$HOME/token", AWS_ROLE_ARN: "arn:r" };
const proxy = { NODE_USE_ENV_PROXY: "1", http_proxy: "$URL", no_proxy: "", NO_PROXY: "" };
const ssoConfig = `[default]\nsso_session = s\nsso_account_id = 1\nsso_role_name = r
[sso-session s]\nsso_region = us-east-2\nsso_start_url = $URL/start`;
const ssoCache = `.aws/sso/cache/${createHash("sha1").update("s").digest("hex")}.json`;
const expiredLogin = { accessToken: "old", expiresAt: "2020-01-01T00:00:00Z" };

/** The source, its setting, the key that signs the store's requests, and what one request must contain. Only a proxy is sent a whole URL. */
const sources: readonly (readonly [string, Setting, string, RegExp])[] = [
  [
    "a web identity, before any profile",
    { env: { ...webIdentity, AWS_PROFILE: "p" }, config: `[profile p]\n${keysOf("P")}`, files: { token: "web" } },
    "AssumeRoleWithWebIdentity",
    /RoleArn=arn%3Ar&WebIdentityToken=web&RoleSessionName=quolite/,
  ],
  [
    "a profile's keys",
    { env: { AWS_PROFILE: "p" }, files: { ".aws/credentials": `[p]\n${keysOf("P")}` } },
    "P",
    /^\/b/,
  ],
  [
    "a profile's role, in the bucket's region",
    { config: `[default]\nrole_arn = arn:r\nsource_profile = base\n[profile base]\n${keysOf("Base")}` },
    "AssumeRole",
    /RoleArn=arn%3Ar.* Credential=Base\/\d+\/eu-west-1\/sts/,
  ],
  [
    "SSO, with a renewed login",
    {
      config: ssoConfig,
      files: { [ssoCache]: JSON.stringify({ ...expiredLogin, clientId: "c", clientSecret: "s", refreshToken: "r" }) },
    },
    "SSO",
    /^\/federation\/credentials\?.*role_name=r.* renewed$/,
  ],
  [
    "a credential_process",
    { config: "[default]\ncredential_process = cat $HOME/keys", files: { keys: jsonKeys("Process") } },
    "Process",
    /^\/b/,
  ],
  [
    "the container's role, without the proxy",
    {
      env: { ...proxy, AWS_CONTAINER_CREDENTIALS_FULL_URI: "$URL/container", AWS_CONTAINER_AUTHORIZATION_TOKEN: "pod" },
    },
    "Container",
    /^\/container .*pod$/,
  ],
  [
    "the instance's role, past a profile of settings and without the proxy",
    { env: proxy, config: "[default]\nregion = r" },
    "Instance",
    /^\/latest\/api\/token/,
  ],
  [
    "a token service behind a proxy",
    // 0.0.0.0 is this machine, but unlike a loopback address it is not exempt from the proxy.
    {
      env: { ...webIdentity, AWS_ENDPOINT_URL_STS: "http://0.0.0.0:9", ...proxy },
      files: { token: "web" },
    },
    "AssumeRoleWithWebIdentity",
    /^http:\/\/0\.0\.0\.0:9\/ /,
  ],
];

const failures: readonly (readonly [string, Setting, RegExp])[] = [
  [
    "no source",
    { env: { AWS_EC2_METADATA_DISABLED: "true" } },
    /no AWS credentials in the configuration, the environment or a profile/,
  ],
  [
    "a missing profile",
    { env: { AWS_PROFILE: "q" } },
    /neither ~\/.aws\/config nor ~\/.aws\/credentials has the profile q/,
  ],
  [
    "a profile without usable settings",
    { config: "[default]\nAWS_ACCESS_KEY_ID = A\nAWS_SECRET_ACCESS_KEY = B" },
    /expected keys, role_arn with a source, SSO or credential_process in \[default\], with the settings' names in lower case/,
  ],
  [
    "a missing source profile",
    { env: { AWS_PROFILE: "p" }, config: "[profile p]\nrole_arn = r\nsource_profile = default" },
    /profile p: expected keys.* in \[default\]/,
  ],
  [
    "a process that never stops writing",
    { config: `[default]\ncredential_process = yes ${secret}` },
    /over 1048576 bytes/,
  ],
  ["a metadata service that refuses", { refuses: true }, /status 403/],
  ["a missing token file", { env: webIdentity }, /no such file.*token/i],
  ["a web identity without a role", { env: { ...webIdentity, AWS_ROLE_ARN: "" } }, /needs AWS_ROLE_ARN/],
  ["a denied role", { env: { ...webIdentity, AWS_ROLE_ARN: "arn:denied" }, files: { token: secret } }, /not trusted/],
  ["an expired SSO login", { config: ssoConfig, files: { [ssoCache]: JSON.stringify(expiredLogin) } }, /aws sso login/],
  [
    "a failing process",
    { config: `[default]\ncredential_process = echo ${secret} >&2 && false` },
    /credential_process failed with status 1/,
  ],
  [
    "a process without JSON",
    { config: `[default]\ncredential_process = echo ${secret}` },
    /credential_process returned invalid JSON/,
  ],
  [
    "an instance without a role",
    { env: { AWS_EC2_METADATA_SERVICE_ENDPOINT: "http://127.0.0.1:9" } },
    /role of an instance: .*ECONNREFUSED|Unable to connect/,
  ],
];

describe.skipIf(isWindows).each(runtimesFor("bun"))("on %s", (runtime) => {
  async function restore(setting: Setting) {
    const prepared = await prepare(setting);
    const [program = "", ...before] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
    const args = [...before, "restore", "-if-replica-exists", "-o", `${prepared.home}/db`, replica];
    const env = { ...process.env, ...prepared.variables };
    const output = await new Promise<string>((resolve) => {
      execFile(program, args, { env }, (error, out, errors) => resolve(`${error?.code ?? 0} ${out}${errors}`));
    });
    return { ...prepared, output };
  }

  test.each(sources)("S3 requests are signed with the keys of %s", async (_, setting, keyId, request) => {
    const { output, storeKeys, requests } = await restore(setting);
    expect(output).toBe("0 no matching backups found\n");
    expect([...storeKeys]).toEqual([keyId]);
    expect(requests).toContainEqual(expect.stringMatching(request));
  });

  test.each(failures)(
    "with %s, the error names the cause and no secret, and no other identity is used",
    async (_, setting, cause) => {
      const { output, storeKeys } = await restore(setting);
      expect(output).toMatch(/^1 fatal: .*no credentials for b: .*\n$/);
      expect(output).toMatch(cause);
      expect(output).not.toContain(secret);
      expect([...storeKeys]).toEqual([]);
    },
  );

  if (isFullTier)
    test("a malformed response with AWS keys is not quoted", async () => {
      const { output } = await restore({ env: { AWS_CONTAINER_CREDENTIALS_FULL_URI: "$URL/broken" } });
      expect(output).toMatch(/^1 fatal: .*not valid JSON\n$/);
    });

  test("a node serves while its credential_process hangs, and leaves none of its processes behind", async () => {
    const { variables, home } = await prepare({
      config: "[default]\ncredential_process = sh $HOME/hang",
      files: { hang: "sleep 300 &\necho $! >> $HOME/pids\nwait" },
    });
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    const server = await startNode(runtime, undefined, ["-replicate", replica]);
    expect(server.output).toContain("starting without knowing");
    expect(await post(server.url, "/db/execute", ["CREATE TABLE t (a)"])).not.toContain("error");
    expect(await server.end("SIGTERM")).toBe(0);
    const pids = readFileSync(join(home, "pids"), "utf8").trim().replaceAll("\n", ",");
    const states = (): string => spawnSync("ps", ["-o", "stat=", "-p", pids], { encoding: "utf8" }).stdout;
    // A container may have nobody who reaps zombies.
    await expect.poll(states).toMatch(/^(?:\s*Z\S*)*\s*$/);
  });
});
