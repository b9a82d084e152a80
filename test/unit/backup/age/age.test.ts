import { randomBytes } from "node:crypto";
import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from "age-encryption";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  DecryptionError,
  IdentityFile,
  labelEndAt,
  parseLabel,
  Recipients,
} from "../../../../src/core/backup/age/mod.ts";
import { PageSet } from "../../../../src/core/backup/log/page-set.ts";
import { BackupReplica } from "../../../../src/core/backup/log/replica.ts";
import { pulled } from "../../../../src/core/base/streams/mod.ts";
import { txid } from "../../../../src/core/storage/ltx/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { MemoryStore } from "../log/memory-store.ts";

const secret = await generateX25519Identity();
const key = await identityToRecipient(secret);
const otherKey = await identityToRecipient(await generateX25519Identity());

async function recipientsOf(text: string) {
  const parsed = await Recipients.parse(text);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

function identityOf(bytes: Uint8Array) {
  const files = new FaultyFiles();
  files.makeDir("/keys");
  const file = files.open("/keys/key.txt", "create");
  file.writeAt(bytes, 0);
  file.close();
  return new IdentityFile(files, "-identity", ["/keys/key.txt"]);
}

const recipients = await recipientsOf(key);
const identity = identityOf(Buffer.from(secret));
const streamOf = (bytes: Uint8Array) => new Blob([new Uint8Array(bytes)]).stream();
const bytesOf = async (body: Promise<ReadableStream>) => Buffer.from(await new Response(await body).arrayBuffer());
const plain = randomBytes(150_000);
const encrypted = await bytesOf(recipients.encrypt(streamOf(plain)));

test("age key files may use comments, CRLF and UTF-16, and the order of recipients does not matter", async () => {
  const both = await recipientsOf(`# ops\r\n${key} # Ada\r\n\r\n  ${otherKey}`);
  expect(both.id).toBe((await recipientsOf(`${otherKey}\n${key}\n${key}\n`)).id);
  expect(both.id).not.toBe(recipients.id);
  const fromWindows = identityOf(Buffer.from(`\ufeff# public key: ${key}\r\n${secret}\r\n`, "utf16le"));
  expect(plain.equals(await bytesOf(fromWindows.decrypted(streamOf(encrypted), "f")))).toBe(true);
});

test.each([
  ["no key", "# nothing\n"],
  ["a private key (AGE-SECRET-KEY-…)", secret],
  ["one that is mistyped", key.slice(0, -1)],
  ["a key of SSH", "ssh-ed25519 AAAA"],
])('an age recipients file is rejected with "found %s", without revealing its content', async (found, text) => {
  const parsed = await Recipients.parse(text);
  expect(parsed).toEqual({ ok: false, error: expect.stringContaining(`found ${found}`) });
  expect(JSON.stringify(parsed)).not.toContain(text);
});

test("backup decryption rejects an endless age header after 1 MiB, but accepts one with 70 kB of metadata", async () => {
  let sentBytes = 0;
  const read = async () => {
    const text = sentBytes === 0 ? "age-encryption.org/v1\n-> quolite 0\n" : `${"A".repeat(64)}\n`.repeat(1000);
    sentBytes += text.length;
    return { value: sentBytes > 4_000_000 ? undefined : Buffer.from(text) };
  };
  await expect(
    identity.decrypted(
      pulled(read, async () => undefined),
      "f",
    ),
  ).rejects.toThrow("f is damaged");
  expect(sentBytes).toBeLessThan(1_200_000);
  const labelled = await recipients.encrypt(streamOf(plain), new Uint8Array(70_000));
  expect(plain.equals(await bytesOf(identity.decrypted(labelled, "f")))).toBe(true);
});

test("a modified or truncated age file never decrypts", async () => {
  const offsets = fc.oneof(fc.integer({ min: 22, max: 300 }), fc.integer({ min: 22, max: encrypted.length - 1 }));
  await fc.assert(
    fc.property(offsets, fc.boolean(), async (at, isCut) => {
      const damaged = isCut ? encrypted.subarray(0, at) : encrypted.with(at, encrypted.readUInt8(at) ^ 1);
      parseLabel(damaged.subarray(0, 300));
      await expect(bytesOf(identity.decrypted(streamOf(damaged), "f"))).rejects.toThrow(DecryptionError);
    }),
    { numRuns: 40 },
  );
});

test.each([50, 100_000])(
  "encryption and decryption propagate the error of a source stream that fails after %i bytes",
  async (length) => {
    const failing = () => {
      const chunks = [{ value: encrypted.subarray(0, length) }];
      return pulled(
        async () => chunks.pop() ?? Promise.reject(new Error("connection reset")),
        async () => {},
      );
    };
    await expect(bytesOf(identity.decrypted(failing(), "f"))).rejects.toThrow("connection reset");
    await expect(bytesOf(recipients.encrypt(failing()))).rejects.toThrow("connection reset");
  },
);

test("backup encryption reads its source stream only on demand, and cancels it when the output is cancelled", async () => {
  let reads = 0;
  const cancelled = Promise.withResolvers();
  const endless = pulled(
    async () => {
      reads++;
      return { value: plain };
    },
    async (reason) => cancelled.resolve(reason),
  );
  const reader = (await recipients.encrypt(endless)).getReader();
  for (let chunk = 0; chunk < 4; chunk++) await reader.read();
  await new Promise((resolve) => setTimeout(resolve, 10));
  await reader.cancel("enough");
  await cancelled.promise;
  expect(reads).toBeLessThan(5);
});

test("the plaintext metadata of an encrypted backup can be read from the file's first bytes without the key", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300, size: "max" }), fc.nat(300), async (label, wanted) => {
      const file = await bytesOf(recipients.encrypt(streamOf(plain.subarray(0, 9)), label));
      expect(parseLabel(file)).toEqual({ recipientsId: recipients.id, bytes: label });
      expect(parseLabel(file.subarray(0, labelEndAt(wanted)))?.bytes.slice(0, wanted)).toEqual(label.slice(0, wanted));
    }),
    { numRuns: 40 },
  );
});

test.each([0, 3, 16_384, 16_385])(
  "a node without the key can read the header and changed pages of an encrypted LTX file of %i pages",
  async (count) => {
    const { signal } = new AbortController();
    const replica = new BackupReplica(new MemoryStore(() => 0).place, recipients);
    const header = {
      first: txid(2),
      last: txid(2),
      pageSize: 512,
      pageCount: 40_000,
      timeMs: 7,
      secondOpinionMs: null,
      entry: null,
    };
    const pages = new PageSet();
    pages.add(Uint32Array.from({ length: count }, (_, at) => 2 * at + 1));
    await replica.put(0, header, pages, streamOf(plain), signal);
    expect(await replica.header({ ...header, level: 0 }, signal)).toMatchObject(header);
    if (count > 16_384) pages.add("all");
    const learned = await replica.changedPages(header, signal);
    expect([...(learned?.lists(header, 40_000) ?? [])].join()).toBe([...pages.lists(header, 40_000)].join());
  },
);

test("age encryption warns only if post-quantum and classic recipients are mixed", async () => {
  const hybrid = await identityToRecipient(await generateHybridIdentity());
  expect((await recipientsOf(`${key}\n${hybrid}`)).warning).toContain("not quantum-safe");
  for (const text of [hybrid, `${key}\n${otherKey}`]) expect((await recipientsOf(text)).warning).toBeNull();
});
