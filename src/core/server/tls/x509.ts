/**
 * Encodes X.509 certificates (RFC 5280) for P-256 keys. Web Crypto does the cryptography. `@peculiar/x509` would cost every node with a
 * cluster key 9 MB and 30 ms more, and changes the global `Reflect` of an application that embeds quolite.
 */
import { joinBytes } from "../../base/mod.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** A common name with its key pair. */
export interface Subject {
  readonly name: string;
  readonly scalar: Uint8Array;
  readonly privateKey: Parameters<typeof crypto.subtle.sign>[1];
  readonly publicKeyInfo: Bytes;
  readonly keyId: Bytes;
  readonly privateKeyPem: string;
}

const tags = { integer: 2, bits: 3, octets: 4, oid: 6, utf8: 12, utcTime: 23, time: 24, sequence: 48, set: 49 };
const fieldTags = { keyId: 0x80, dnsName: 0x82, ipAddress: 0x87, version: 0xa0, extensions: 0xa3 };

/** Encodes one DER element of less than 64 KiB. */
function der(tag: number, ...parts: readonly Uint8Array[]): Bytes {
  const body = joinBytes(parts);
  const { length } = body;
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return joinBytes([Uint8Array.of(tag, ...size), body]);
}

const hex = (digits: string): Bytes => Uint8Array.fromHex(digits);
const utf8 = (text: string): Bytes => new TextEncoder().encode(text);
const sequence = (...parts: readonly Uint8Array[]): Bytes => der(tags.sequence, ...parts);
const oid = (digits: string): Bytes => der(tags.oid, hex(digits));

/** Encodes an unsigned big-endian number in the shortest form, as DER requires. */
function integer(bytes: Uint8Array): Bytes {
  const [first = 0] = bytes;
  if (first === 0 && bytes.length > 1) return integer(bytes.subarray(1));
  return der(tags.integer, hex(first < 128 ? "" : "00"), bytes);
}

const oids = {
  ecPublicKey: oid("2a8648ce3d0201"),
  p256: oid("2a8648ce3d030107"),
  ecdsaWithSha256: oid("2a8648ce3d040302"),
  commonName: oid("550403"),
  subjectKeyId: oid("551d0e"),
  keyUsage: oid("551d0f"),
  subjectAltName: oid("551d11"),
  basicConstraints: oid("551d13"),
  authorityKeyId: oid("551d23"),
  extendedKeyUsage: oid("551d25"),
  serverAuth: oid("2b06010505070301"),
  clientAuth: oid("2b06010505070302"),
};
const derTrue = hex("0101ff");
const keyUsages = { digitalSignature: der(tags.bits, hex("0780")), keyCertSign: der(tags.bits, hex("0204")) };
const ecdsa = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
/** From 1970 to 9999, so that nothing expires and a wrong clock does no harm. */
const validity = sequence(der(tags.utcTime, utf8("700101000000Z")), der(tags.time, utf8("99991231235959Z")));

const extension = (id: Bytes, value: Bytes): Bytes => sequence(id, der(tags.octets, value));
const criticalExtension = (id: Bytes, value: Bytes): Bytes => sequence(id, derTrue, der(tags.octets, value));
const nameOf = ({ name }: Subject): Bytes =>
  sequence(der(tags.set, sequence(oids.commonName, der(tags.utf8, utf8(name)))));

function pem(label: string, bytes: Uint8Array): string {
  const lines = bytes.toBase64().replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
}

/** Returns the subject whose private key follows from 32 secret bytes. */
export async function subjectOf(name: string, seed: Uint8Array): Promise<Subject> {
  const { subtle } = crypto;
  // Without its highest bit, the scalar is always less than the order of the curve.
  const scalar = seed.map((byte, at) => (at === 0 ? byte & 127 : byte));
  const ecPrivateKey = sequence(integer(hex("01")), der(tags.octets, scalar));
  const pkcs8 = sequence(integer(hex("00")), sequence(oids.ecPublicKey, oids.p256), der(tags.octets, ecPrivateKey));
  // Web Crypto reveals the public half of a private key only in a JWK.
  const jwk = await subtle.exportKey("jwk", await subtle.importKey("pkcs8", pkcs8, ecdsa, true, ["sign"]));
  const { d: _scalar, key_ops: _usages, ...publicJwk } = jwk;
  const privateKey = await subtle.importKey("jwk", jwk, ecdsa, true, ["sign"]);
  const publicKey = await subtle.importKey("jwk", publicJwk, ecdsa, true, ["verify"]);
  const publicKeyInfo = new Uint8Array(await subtle.exportKey("spki", publicKey));
  const keyId = new Uint8Array(await subtle.digest("SHA-256", publicKeyInfo), 0, 16);
  const privateKeyPem = pem("PRIVATE KEY", new Uint8Array(await subtle.exportKey("pkcs8", privateKey)));
  return { name, scalar, privateKey, publicKeyInfo, keyId, privateKeyPem };
}

/** Returns an ECDSA signature as the two numbers r and s. */
type Sign = (issuer: Subject, message: Bytes) => Promise<Uint8Array>;

const signRandomly: Sign = async ({ privateKey }, message) =>
  new Uint8Array(await crypto.subtle.sign(ecdsa, privateKey, message));

/** Always returns the same signature (RFC 6979), which Web Crypto can't. It is much slower to load and to run. */
export const signRepeatably: Sign = async ({ scalar }, message) =>
  (await import("@noble/curves/nist.js")).p256.sign(message, scalar);

async function certify(
  subject: Subject,
  issuer: Subject,
  extensions: readonly Bytes[],
  sign = signRandomly,
): Promise<string> {
  const algorithm = sequence(oids.ecdsaWithSha256);
  const keyIds = [
    extension(oids.subjectKeyId, der(tags.octets, subject.keyId)),
    extension(oids.authorityKeyId, sequence(der(fieldTags.keyId, issuer.keyId))),
  ];
  const signed = sequence(
    der(fieldTags.version, integer(hex("02"))),
    integer(subject.keyId),
    algorithm,
    nameOf(issuer),
    validity,
    nameOf(subject),
    subject.publicKeyInfo,
    der(fieldTags.extensions, sequence(...keyIds, ...extensions)),
  );
  const raw = await sign(issuer, signed);
  const signature = sequence(integer(raw.subarray(0, 32)), integer(raw.subarray(32)));
  return pem("CERTIFICATE", sequence(signed, algorithm, der(tags.bits, hex("00"), signature)));
}

/** Returns the self-signed certificate of an authority that allows no intermediate ones, as PEM. */
export const authorityCertificate = (authority: Subject, sign?: Sign): Promise<string> =>
  certify(
    authority,
    authority,
    [
      criticalExtension(oids.basicConstraints, sequence(derTrue, integer(hex("00")))),
      criticalExtension(oids.keyUsage, keyUsages.keyCertSign),
    ],
    sign,
  );

/** Returns a certificate for host names and IP addresses, as PEM. */
export const hostCertificate = (subject: Subject, issuer: Subject, hosts: readonly string[]): Promise<string> =>
  certify(subject, issuer, [
    criticalExtension(oids.keyUsage, keyUsages.digitalSignature),
    extension(oids.extendedKeyUsage, sequence(oids.serverAuth, oids.clientAuth)),
    extension(oids.subjectAltName, sequence(...hosts.map(alternativeName))),
  ]);

function alternativeName(host: string): Bytes {
  if (/^\d+(?:\.\d+){3}$/.test(host)) return der(fieldTags.ipAddress, Uint8Array.from(host.split("."), Number));
  if (!host.includes(":")) return der(fieldTags.dnsName, utf8(host.replace(/\.$/, "")));
  // `URL` rewrites an embedded IPv4 address in hex, but doesn't accept a zone.
  const address = new URL(`http://[${host.replace(/%.*/, "")}]`).hostname.slice(1, -1);
  const [before = "", after = ""] = address
    .replace(/\w+/g, (group) => group.padStart(4, "0"))
    .split("::")
    .map((half) => half.replaceAll(":", ""));
  return der(fieldTags.ipAddress, hex(before + after.padStart(32 - before.length, "0")));
}
