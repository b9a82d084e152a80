/** What somebody enters to log in. */

export type Credentials = { readonly user: string; readonly password: string } | { readonly token: string };

/** Returns why a text can't be a token, or null. A token travels in an HTTP header, so it is printable ASCII. */
export function tokenMistake(token: string): string | null {
  if (token === "") return "Enter a token.";
  const stray = /[^ -~]/u.exec(token);
  if (stray === null) return null;
  const code = stray[0].codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0");
  return `A token has only ASCII characters, but this one has “${stray[0]}” (U+${code}) at position ${stray.index + 1}. Copy it again.`;
}
