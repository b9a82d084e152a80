import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";
import { done, failed, type Outcome } from "../base/mod.ts";

/** The secrets that follow from one cluster key. None of them reveals the key or another secret. */
export interface DerivedKey {
  /** Eight hex digits that identify the key in logs and certificates. Not secret. */
  readonly fingerprint: string;
  /** The administrator's token: `qla_` and 64 hex digits. */
  readonly adminSecret: string;
  /** The credential with which nodes join and leave: `qln_` and 64 hex digits. */
  readonly nodeSecret: string;
  /** The HMAC key that seals the cluster's tokens. */
  readonly sealingKey: Uint8Array;
  /** Key material for the two certificate authorities. They are separate so that an HTTPS certificate never admits a node. */
  readonly authoritySeeds: { readonly nodes: Uint8Array; readonly https: Uint8Array };
}

/** The first key signs, and all are accepted. */
export type KeyList = readonly [DerivedKey, ...DerivedKey[]];

const keysMax = 4;

/** Parses keys that are separated by white space or commas. An error never quotes the text. */
export function parseClusterKeys(text: string): Outcome<KeyList> {
  const words = text.split(/[\s,]+/).filter((word) => word !== "");
  const expected = 'expected "qlk_" and 64 hex digits, as `quolite key` prints them';
  const malformed = words.findIndex((word) => !/^qlk_[0-9a-f]{64}$/.test(word));
  if (malformed >= 0) return failed(`key ${malformed + 1} is malformed: ${expected}`);
  if (words.length > keysMax) return failed(`expected at most ${keysMax} keys, found ${words.length}`);
  const [first, ...others] = [...new Set(words)].map((word) => derive(Uint8Array.fromHex(word.slice("qlk_".length))));
  return first === undefined ? failed(`found no key: ${expected}`) : done([first, ...others]);
}

/** The labels must never change, because nodes of different versions have to derive the same secrets. */
function derive(key: Uint8Array): DerivedKey {
  const expand = (label: string, bytes: number): Uint8Array =>
    hkdf(sha256, key, undefined, utf8ToBytes(`quolite ${label}`), bytes);
  return {
    fingerprint: expand("fingerprint", 4).toHex(),
    adminSecret: `qla_${expand("admin secret", 32).toHex()}`,
    nodeSecret: `qln_${expand("node secret", 32).toHex()}`,
    sealingKey: expand("sealing key", 32),
    authoritySeeds: { nodes: expand("nodes authority", 32), https: expand("https authority", 32) },
  };
}
