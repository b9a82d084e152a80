import { done, failed, type Outcome } from "./errors.ts";
import { expandEnv } from "./expand-env.ts";
import { parseGoDuration } from "./go-time.ts";
import { parseJson } from "./parse-json.ts";

/** Members of a JSON object, by names in lower case. Members that are null are missing. */
export type Members = ReadonlyMap<string, unknown>;

/** Parses a configuration file after replacing variables. `env`: null if the file has none. */
export function parseMembers(text: string, env: ((name: string) => string | undefined) | null): Outcome<Members> {
  const parsed = parseJson(env === null ? text : expandEnv(text, env));
  if (!parsed.ok) return parsed;
  const members = membersOf(parsed.value);
  return members === null ? failed("it is no object") : done(members);
}

/** Returns null if the value is no object. */
export function membersOf(value: unknown): Members | null {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return null;
  return new Map(
    Object.entries(value)
      .filter(([, member]) => member !== null)
      .map(([name, member]) => [name.toLowerCase(), member]),
  );
}

/** Reads members of one object. The first that has a wrong type is the `fault`. */
export class MemberReader {
  readonly #members: Members;
  readonly #asked = new Set<string>();
  fault: string | null = null;

  constructor(members: Members) {
    this.#members = members;
  }

  /** Names of the members that nobody has asked for. */
  get unknownNames(): readonly string[] {
    return [...this.#members.keys()].filter((name) => !this.#asked.has(name));
  }

  /** Returns a member of any type. */
  value(name: string): unknown {
    this.#asked.add(name);
    return this.#members.get(name);
  }

  /** Returns an empty text if the member is missing. */
  text(name: string): string {
    return this.#read(name, "", "string", (value) => typeof value === "string");
  }

  flag(name: string): boolean {
    return this.#read(name, false, "boolean", (value) => typeof value === "boolean");
  }

  /** Returns 0 if the member is missing. */
  count(name: string): number {
    return this.#read(name, 0, "whole number", (value) => Number.isSafeInteger(value) && Number(value) >= 0);
  }

  /** Returns 0 if the member is missing. */
  integer(name: string): number {
    return this.#read(name, 0, "integer", Number.isSafeInteger);
  }

  /** Reads a duration, in Go's notation or as a number of nanoseconds. */
  durationMs(name: string, initialMs: number): number {
    const value = this.value(name);
    if (value === undefined) return initialMs;
    if (typeof value === "number") return value / 1e6;
    const parsed = typeof value === "string" ? parseGoDuration(value) : failed("invalid duration");
    if (parsed.ok) return Number(parsed.value) / 1e6;
    const lacksUnit = /^[-+]?[\d.]+$/.test(String(value));
    this.fault ??= lacksUnit ? `time: missing unit in duration ${JSON.stringify(value)}` : parsed.error;
    return 0;
  }

  #read<T>(name: string, initial: T, type: string, isValid: (value: unknown) => boolean): T {
    const value = this.value(name);
    if (value === undefined) return initial;
    if (isValid(value)) return value as T;
    this.fault ??= `"${name}" is no ${type}`;
    return initial;
  }
}
