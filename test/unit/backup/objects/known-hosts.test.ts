import * as fc from "fast-check";
import { expect, test } from "vitest";
import { findHostKeys, knownName } from "../../../../src/core/backup/objects/sftp-login.ts";

/** Made by `ssh-keygen -H` from `store.example`. */
const hashed = "|1|Ev++zNddK+t66HA0tQVicHj/qLI=|8S3p41f+BYl8lPQUnCejwavCnaM=";

const lines = `
# comment
store.example,192.0.2.1 ssh-ed25519 plain
[store.example]:2222 ssh-ed25519 port
*.example,!store.example ecdsa-sha2-nistp256 negated
st?re.* ssh-rsa pattern a comment
@revoked store.example ssh-rsa old
@cert-authority store.example ssh-rsa authority
store.example
${hashed} ssh-ed25519 hashed
|1|%|% ssh-ed25519 damaged
|2||  ssh-ed25519 damaged
`;

test.each([
  ["store.example", 22, ["plain", "pattern", "old", "hashed"]],
  ["STORE.example", 22, ["plain", "pattern", "old", "hashed"]],
  ["store.example", 2222, ["port"]],
  ["other.example", 22, ["negated"]],
  ["storeXexample", 22, []],
])("the known_hosts lookup returns exactly the keys that match %s, port %d", async (host, port, keys) => {
  const found = await findHostKeys(lines, knownName(host, port));
  expect(found.map(({ key }) => key)).toEqual(keys);
  expect(found.filter(({ isRevoked }) => isRevoked).map(({ key }) => key)).toEqual(keys.filter((key) => key === "old"));
});

test("the known_hosts lookup finds a host's key among arbitrary other lines", async () => {
  await fc.assert(
    fc.property(fc.array(fc.string()), fc.domain(), fc.array(fc.string()), async (before, host, after) => {
      const text = [...before, `${host} ssh-ed25519 AAAA`, ...after].join("\n");
      const found = await findHostKeys(text, host);
      expect(found).toContainEqual({ type: "ssh-ed25519", key: "AAAA", isRevoked: false });
    }),
  );
});
