import { expect, test } from "vitest";
import { AwsCredentials } from "../../../../src/core/backup/objects/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { type Answer, StoreHarness } from "./store-harness.ts";

const never = new AbortController().signal;
const keys = { AccessKeyId: "AK", SecretAccessKey: "SK" };
const temporary = { accessKeyId: "AK", secretAccessKey: "SK", sessionToken: "T" };

interface Setting {
  readonly env?: Readonly<Record<string, string>>;
  readonly files?: Readonly<Record<string, string>>;
  readonly answers?: readonly Answer[];
}

function credentialsIn({ env = {}, files: texts = {}, answers = [] }: Setting) {
  const files = new FaultyFiles();
  for (const [path, text] of Object.entries(texts)) files.put(path, new TextEncoder().encode(text));
  const harness = new StoreHarness(answers);
  const addresses = {
    tokenService: null,
    containers: "http://containers",
    instanceMetadata: "http://ec2",
  };
  const environment = { files, addresses, env: (name: string) => ({ HOME: "/h", ...env })[name] };
  const credentials = new AwsCredentials(harness.ports, environment);
  return { harness, current: (region = "eu-west-1") => credentials.current(region, never) };
}

test("AWS credentials are read from environment variables", async () => {
  const env = { AWS_ACCESS_KEY_ID: "AK", AWS_SECRET_ACCESS_KEY: "SK", AWS_SESSION_TOKEN: "T" };
  expect(await credentialsIn({ env }).current()).toMatchObject(temporary);
});

test.each([
  ["credentials", "default", "[default]\naws_access_key_id = AK\naws_secret_access_key=SK\n"],
  ["credentials", "p", "[other]\nx = 1\n[p]\naws_access_key_id = AK\naws_secret_access_key=SK\naws_session_token=T"],
  ["config", "p", "[default]\naws_access_key_id = no\n[profile p]\naws_access_key_id = AK\naws_secret_access_key=SK"],
])("AWS credentials are read from a profile in ~/.aws/%s", async (file, profile, text) => {
  const env = profile === "default" ? {} : { AWS_PROFILE: profile };
  const { current } = credentialsIn({ env, files: { [`/h/.aws/${file}`]: text } });
  expect(await current()).toMatchObject({ accessKeyId: "AK", secretAccessKey: "SK" });
});

test("an unsupported or missing AWS profile is rejected with an error that names it", async () => {
  const files = { "/h/.aws/config": "[profile p]\nrole_arn = r\n" };
  await expect(async () => credentialsIn({ env: { AWS_PROFILE: "p" }, files }).current()).rejects.toThrow(
    "the AWS profile p uses role_arn, which is not supported",
  );
  await expect(async () => credentialsIn({ env: { AWS_PROFILE: "q" }, files }).current()).rejects.toThrow(
    "the AWS profile q has no keys",
  );
});

test.each([
  ["eu-west-1", "sts.eu-west-1.amazonaws.com"],
  ["cn-north-1", "sts.cn-north-1.amazonaws.com.cn"],
])("AWS credentials for a web identity (EKS) in %s come from the regional STS endpoint", async (region, host) => {
  const env = { AWS_WEB_IDENTITY_TOKEN_FILE: "/token", AWS_ROLE_ARN: "arn:r" };
  const xml = "<AccessKeyId>AK</AccessKeyId><SecretAccessKey>SK</SecretAccessKey><SessionToken>T</SessionToken>";
  const { harness, current } = credentialsIn({ env, files: { "/token": "web token\n" }, answers: [{ body: xml }] });
  expect(await current(region)).toMatchObject(temporary);
  expect(harness.asked[0]?.line).toBe(`POST https://${host}/`);
  expect(harness.asked[0]?.body).toContain(
    "RoleArn=arn%3Ar&RoleSessionName=quolite&Version=2011-06-15&WebIdentityToken=web%20token",
  );
});

test("AWS credentials are fetched from the container credentials endpoint", async () => {
  const env = { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: "/v2/x", AWS_CONTAINER_AUTHORIZATION_TOKEN: "secret" };
  const { harness, current } = credentialsIn({ env, answers: [{ body: JSON.stringify({ ...keys, Token: "T" }) }] });
  expect(await current()).toMatchObject(temporary);
  expect(harness.asked[0]).toMatchObject({ line: "GET http://containers/v2/x", headers: { authorization: "secret" } });
});

test("AWS credentials of an EC2 instance role are cached, and renewed before they expire", async () => {
  const answer = (Expiration: string): readonly Answer[] => [
    { body: "session" },
    { body: "role\n" },
    { body: JSON.stringify({ ...keys, Token: "T", Expiration }) },
  ];
  const answers = [...answer("2026-01-05T12:00:00Z"), ...answer("2026-01-05T18:00:00Z")];
  const { harness, current } = credentialsIn({ answers });
  expect(await current()).toMatchObject(temporary);
  await current();
  expect(harness.asked.map(({ line }) => line)).toEqual([
    "PUT http://ec2/latest/api/token",
    "GET http://ec2/latest/meta-data/iam/security-credentials/",
    "GET http://ec2/latest/meta-data/iam/security-credentials/role",
  ]);
  harness.nowMs = Date.UTC(2026, 0, 5, 11, 56);
  await current();
  expect(harness.isOver).toBe(true);
});

test("the AWS credential lookup fails with a clear error when no source has credentials", async () => {
  const { current } = credentialsIn({ env: { AWS_EC2_METADATA_DISABLED: "true" } });
  await expect(current()).rejects.toThrow("no AWS credentials in the configuration, the environment or a profile");
});

test("the AWS credential lookup gives up after three timeouts of the instance metadata service", async () => {
  const { harness, current } = credentialsIn({
    answers: Array.from({ length: 3 }, () => ({ fault: "timeout" }) as const),
  });
  await expect(current()).rejects.toThrow(/^no AWS credentials in .*, and no role of an instance \(.*: timeout\)$/);
  expect(harness.isOver).toBe(true);
});
