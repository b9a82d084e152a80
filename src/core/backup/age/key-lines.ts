import { done, failed, type Outcome } from "../../base/mod.ts";

/**
 * Parses a key file of age, which has one key per line and comments after `#`. `add` throws for an invalid key. Errors never quote a line,
 * because it may be a secret.
 */
export function parseKeys(text: string, expected: string, add: (key: string) => void): Outcome<readonly string[]> {
  const keys = new Set<string>();
  for (const [at, line] of text.split(/\r\n?|\n/).entries()) {
    const key = line.replace(/#.*/, "").trim();
    if (key === "") continue;
    try {
      add(key);
    } catch {
      return failed(`line ${at + 1}: expected ${expected}, found ${kindOf(key, expected)}`);
    }
    keys.add(key);
  }
  return keys.size === 0 ? failed(`expected ${expected}, found no key`) : done([...keys]);
}

export const publicKey = "a public key (age1…)";
export const privateKey = "a private key (AGE-SECRET-KEY-…)";

function kindOf(key: string, expected: string): string {
  if (/^ssh-|OPENSSH|^AGE-PLUGIN-/.test(key)) return "a key of SSH or of a plugin, which is not supported";
  if (/^age-encryption\.org|AGE ENCRYPTED/.test(key)) return "an encrypted file. Decrypt it first, with age --decrypt";
  const kind = key.startsWith("age1") ? publicKey : key.startsWith("AGE-SECRET-KEY-") ? privateKey : "other text";
  return kind === expected ? "one that is mistyped or of an unsupported type" : kind;
}
