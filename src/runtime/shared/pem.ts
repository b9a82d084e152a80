/** Reads the certificates in PEM files. */
import process from "node:process";

export const certificatesIn = (pem: string): string[] =>
  pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];

/** See `Process.certificateExpiriesMs`. */
export function certificateExpiriesMs(pem: string): number[] {
  const { X509Certificate } = process.getBuiltinModule("node:crypto");
  return certificatesIn(pem).flatMap((certificate) => {
    try {
      return [Date.parse(new X509Certificate(certificate).validTo)];
    } catch {
      return [];
    }
  });
}
