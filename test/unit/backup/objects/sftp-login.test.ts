import { expect, test } from "vitest";
import { type SftpAccount, sftpLogin } from "../../../../src/core/backup/objects/sftp-login.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

const account: SftpAccount = { host: "h", port: 22, user: "u", password: null, keyPath: null, hostKey: null };
const plainKey = "-----BEGIN OPENSSH PRIVATE KEY-----\nb3BlbnNzaC1rZXktdjEAAAAABG5vbmUAAAAEbm9uZQ\n";
const encryptedKey = "-----BEGIN OPENSSH PRIVATE KEY-----\nb3BlbnNzaC1rZXktdjEAAAAACmFlczI1Ni1jdHIAAAAG\n";
const received = { type: "ssh-ed25519", key: "AA+A", fingerprint: "SHA256:x+y" };

function login(
  given: Partial<SftpAccount>,
  texts: Readonly<Record<string, string>>,
  variables: Readonly<Record<string, string>> = {},
) {
  const files = new FaultyFiles();
  for (const [path, text] of Object.entries(texts)) files.put(path, new TextEncoder().encode(text));
  const env = (name: string): string | undefined => ({ HOME: "/h", ...variables })[name];
  return sftpLogin({ ...account, ...given }, { os: "linux", files, env });
}

test("without a password, an SFTP login uses the unencrypted keys in ~/.ssh and the SSH agent", async () => {
  const files = { "/h/.ssh/id_rsa": plainKey, "/h/.ssh/id_ed25519": encryptedKey };
  expect(await login({}, files, { SSH_AUTH_SOCK: "/agent" })).toMatchObject({
    keys: [{ path: "/h/.ssh/id_rsa", text: plainKey }],
    keyFaults: ["the key /h/.ssh/id_ed25519 has a passphrase: add it to an agent"],
    agent: "/agent",
  });
  expect(await login({ password: "p" }, files)).toMatchObject({ keys: [], agent: null, password: "p" });
});

test.each([
  [{}, "no way to log in on h: no password, no key in /h/.ssh, and no agent"],
  [{ keyPath: "/none" }, "open /none: no such file or directory"],
  [{ keyPath: "/enc" }, "the key /enc has a passphrase: add it to an agent"],
  [{ keyPath: "/binary" }, "can't read the key /binary: "],
  [{ password: "p", hostKey: `MD5${":0a".repeat(16)}` }, "hostKey must be a public key or its SHA256 fingerprint"],
  [{ password: "p", hostKey: "@revoked h ssh-ed25519 AA+A" }, "or a revoked key"],
])("an SFTP login with the options %o fails for lack of a usable key", async (given, message) => {
  await expect(login(given, { "/enc": encryptedKey, "/binary": "0\0\0\x01" })).rejects.toThrow(message);
});

test.each<readonly [string, string | null]>([
  ["AA+A", null],
  ["AA A", null],
  ["ssh-ed25519 AA+A", null],
  ["ssh-ed25519 AA A", null],
  ["SHA256:x y=", null],
  ["ssh-ed25519 AA A root@backups\n", null],
  ["# h:22 SSH-2.0\nh ssh-rsa BBBB\n[h]:22,10.0.0.1\tssh-ed25519 AA+A", null],
  ["256 SHA256:x+y root@backups (ED25519)", null],
  ["ssh-ed25519 255 x+y=", null],
  ...["SHA256:other", "SHA256:x+yz", "SHA256:X+Y", "ssh-ed25519 AAA+A", ""].map(
    (hostKey) => [hostKey, "h has the host key SHA256:x+y (ssh-ed25519), and not that of the URL"] as const,
  ),
])("an SFTP server's host key is verified against the key %j in the URL", async (hostKey, fault) => {
  const { checkHostKey } = await login({ password: "p", hostKey }, {});
  expect(checkHostKey(received)).toBe(fault);
});

test.each([
  ["h ssh-ed25519 AA+A", null],
  ["@revoked h ssh-ed25519 AA+A", "the host key SHA256:x+y of h is revoked"],
  ["h ssh-rsa BBBB", /^h has another host key .* its line is: h ssh-ed25519 AA\+A$/],
  ["", /^the host key SHA256:x\+y of h is unknown.* add this line to .*: h ssh-ed25519 AA\+A$/],
])("an SFTP server's host key is verified against the known_hosts line %j", async (line, fault) => {
  const { checkHostKey } = await login({ password: "p" }, { "/etc/ssh/ssh_known_hosts": line });
  if (fault === null) expect(checkHostKey(received)).toBeNull();
  else expect(checkHostKey(received)).toMatch(fault);
});
