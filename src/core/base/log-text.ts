/** quolite's own secrets, even if they are cut short, JSON Web Tokens, and the passwords of URLs. */
const secrets = /ql[a-z]_[0-9a-f]{32,}|(?<![\w-])eyJ[\w-]+\.[\w-]+\.[\w-]+|(?<=:\/\/)[^\s/:]*:[^\s/]*(?=@)/g;
const valueLengthMax = 256;
const phraseLengthMax = 2048;

/** Hides the secrets that somebody has pasted into the wrong place, such as a path or a name. */
export const withoutSecrets = (text: string): string => text.replace(secrets, "REDACTED");

/** Hides what an error of SQLite quotes from its statement, as in `near "'secret'": syntax error`, because that may be a value. */
export const withoutQuotedValues = (message: string): string => message.replace(/(?<!\w)["'].*["']/s, "?");

/** Returns a client's text as one word of bounded length, so that it can't forge a field or a line of the log. */
export const logWord = (text: string): string =>
  encodeURI(withoutSecrets(text).slice(0, valueLengthMax).toWellFormed());

/** Returns a client's text in double quotes, with a bounded length and without control characters. */
export const logQuoted = (text: string): string => JSON.stringify(logPhrase(text));

/** Like `logQuoted`, without the quotes. Put it last in its line. */
export const logPhrase = (text: string, lengthMax = phraseLengthMax): string =>
  withoutSecrets(text)
    .slice(0, lengthMax)
    .replace(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, " ");

export type LogFields = Readonly<Record<string, string | null | undefined>>;

/** Returns ` name=value` for each field that has a value. */
export const logFields = (fields: LogFields): string =>
  Object.entries(fields)
    .map(([name, value]) => (typeof value === "string" ? ` ${name}=${logWord(value)}` : ""))
    .join("");

const two = (value: number): string => value.toString().padStart(2, "0");

/** Returns `[module] YYYY/MM/DD HH:MM:SS message` in local time, as rqlite writes it, with one line break at its end. */
export function logLine(nowMs: number, module: string, message: string): string {
  const now = new Date(nowMs);
  const day = `${now.getFullYear()}/${two(now.getMonth() + 1)}/${two(now.getDate())}`;
  const time = `${two(now.getHours())}:${two(now.getMinutes())}:${two(now.getSeconds())}`;
  return `[${module}] ${day} ${time} ${message.replaceAll("\n", " ")}\n`;
}
