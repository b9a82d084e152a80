import {
  done,
  failed,
  type LogIndex,
  logIndex,
  type NodeId,
  nodeId,
  type Outcome,
  type Term,
  term,
} from "../../base/mod.ts";

/** Reads and validates the fields of a decoded header. After an error, reads return empty values and `finish` returns the first error. */
export class HeadReader {
  #fields: readonly unknown[] = [];
  #next = 0;
  #fault: string | null = null;
  readonly #outer: { readonly fields: readonly unknown[]; readonly next: number }[] = [];

  constructor(head: unknown) {
    if (Array.isArray(head)) this.#fields = head;
    else this.#fault = "a head that is no array";
  }

  get isValid(): boolean {
    return this.#fault === null;
  }

  /** Whether all fields were read. Newer nodes may send more of them. */
  get isAtEnd(): boolean {
    return this.#next >= this.#fields.length;
  }

  /** Returns the value, or the first error. Unread fields are an error. */
  finish<T>(value: T): Outcome<T> {
    if (this.#next !== this.#fields.length) this.reject("a field too many");
    return this.#fault === null ? done(value) : failed(this.#fault);
  }

  reject(fault: string): void {
    this.#fault ??= fault;
  }

  /** Enters an array, and returns its length. Call `leave` after its last field. */
  enter(): number {
    const value = this.raw();
    const inner: readonly unknown[] = Array.isArray(value) && this.#fault === null ? value : [];
    if (!Array.isArray(value)) this.reject("no array where one should be");
    this.#outer.push({ fields: this.#fields, next: this.#next });
    this.#fields = inner;
    this.#next = 0;
    return inner.length;
  }

  leave(): void {
    if (this.#next !== this.#fields.length) this.reject("a field too many");
    const outer = this.#outer.pop();
    this.#fields = outer?.fields ?? [];
    this.#next = outer?.next ?? 0;
  }

  /** Reads an array of items of one kind. */
  list<T>(read: () => T): T[] {
    const count = this.enter();
    const items: T[] = [];
    for (let nth = 0; nth < count && this.#fault === null; nth++) items.push(read());
    this.leave();
    return items;
  }

  /** Reads null, or a value with `read`. */
  orNull<T>(read: () => T): T | null {
    if (this.#fields[this.#next] !== null) return read();
    this.#next++;
    return null;
  }

  raw(): unknown {
    const value = this.#fields[this.#next++];
    if (value === undefined) this.reject("a field is missing");
    return value;
  }

  natural(): number {
    const value = this.raw();
    if (isNatural(value)) return value;
    this.reject("no natural number where one should be");
    return 0;
  }

  /** Reads an array of natural numbers, without copying it. */
  naturals(): readonly number[] {
    const value = this.raw();
    if (Array.isArray(value) && value.every(isNatural)) return value;
    this.reject("no natural numbers where they should be");
    return [];
  }

  /** Reads a finite number. */
  number(): number {
    const value = this.raw();
    if (typeof value === "number" && Number.isFinite(value)) return value;
    this.reject("no number where one should be");
    return 0;
  }

  /** Reads an unsigned 64-bit integer. */
  uint64(): bigint {
    const value = this.raw();
    if (typeof value === "bigint" && value >= 0n) return value;
    if (isNatural(value)) return BigInt(value);
    this.reject("no number of 64 bits where one should be");
    return 0n;
  }

  flag(): boolean {
    const value = this.raw();
    if (typeof value === "boolean") return value;
    this.reject("no flag where one should be");
    return false;
  }

  text(): string {
    const value = this.raw();
    if (typeof value === "string") return value;
    this.reject("no text where one should be");
    return "";
  }

  /** Reads a string, mapping null to undefined. */
  optionalText(): string | undefined {
    return this.textOrNull() ?? undefined;
  }

  textOrNull(): string | null {
    const value = this.raw();
    if (value === null || typeof value === "string") return value;
    this.reject("no text where one should be");
    return null;
  }

  /** Reads a string that must be one of these. */
  oneOf<const T extends string>(words: readonly [T, ...T[]]): T {
    const value = this.raw();
    for (const word of words) if (word === value) return word;
    this.reject("an unknown word");
    return words[0];
  }

  bytes(): Uint8Array {
    const value = this.raw();
    if (value instanceof Uint8Array) return value;
    this.reject("no bytes where they should be");
    return new Uint8Array(0);
  }

  index(): LogIndex {
    return logIndex(this.natural());
  }

  term(): Term {
    return term(this.natural());
  }

  /** Reads the ID of a node, which is never empty. */
  id(): NodeId {
    const value = this.text();
    if (value === "") this.reject("a node without a name");
    return nodeId(value);
  }

  /** Reads a file name that cannot escape its directory. */
  fileName(): string {
    const value = this.text();
    if (value === "" || value === "." || value === ".." || /[/\\\0]/.test(value)) this.reject("no file's name");
    return value;
  }
}

const isNatural = (value: unknown): value is number =>
  typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
