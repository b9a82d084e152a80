import {
  done,
  failed,
  isBytes,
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
    else this.#fault = "a frame header that is not an array";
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
    if (this.#next !== this.#fields.length) this.reject("too many fields");
    return this.#fault === null ? done(value) : failed(this.#fault);
  }

  reject(fault: string): void {
    this.#fault ??= fault;
  }

  #expected<T>(type: string, placeholder: T): T {
    this.reject(`expected ${type} in field ${this.#next}, found type ${typeof this.#fields[this.#next - 1]}`);
    return placeholder;
  }

  /** Enters an array, and returns its length. Call `leave` after its last field. */
  enter(): number {
    const value = this.raw();
    const inner: readonly unknown[] = Array.isArray(value) && this.#fault === null ? value : [];
    if (!Array.isArray(value)) this.#expected("an array", null);
    this.#outer.push({ fields: this.#fields, next: this.#next });
    this.#fields = inner;
    this.#next = 0;
    return inner.length;
  }

  leave(): void {
    if (this.#next !== this.#fields.length) this.reject("too many fields");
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
    return isNatural(value) ? value : this.#expected("a non-negative integer", 0);
  }

  /** Reads an array of natural numbers, without copying it. */
  naturals(): readonly number[] {
    const value = this.raw();
    return Array.isArray(value) && value.every(isNatural) ? value : this.#expected("non-negative integers", []);
  }

  /** Reads a finite number. */
  number(): number {
    const value = this.raw();
    return typeof value === "number" && Number.isFinite(value) ? value : this.#expected("a finite number", 0);
  }

  /** Reads an unsigned 64-bit integer. */
  uint64(): bigint {
    const value = this.raw();
    if (typeof value === "bigint" && value >= 0n) return value;
    return isNatural(value) ? BigInt(value) : this.#expected("a 64-bit integer", 0n);
  }

  flag(): boolean {
    const value = this.raw();
    return typeof value === "boolean" ? value : this.#expected("a boolean", false);
  }

  text(): string {
    const value = this.raw();
    return typeof value === "string" ? value : this.#expected("a string", "");
  }

  /** Reads a string, mapping null to undefined. */
  optionalText(): string | undefined {
    return this.textOrNull() ?? undefined;
  }

  textOrNull(): string | null {
    const value = this.raw();
    return value === null || typeof value === "string" ? value : this.#expected("a string", null);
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
    return isBytes(value) ? value : this.#expected("bytes", new Uint8Array(0));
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
