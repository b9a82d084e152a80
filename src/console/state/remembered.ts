/**
 * State that the browser keeps between visits. Each key names the state's user, so that nobody gets another's SQL however a login
 * has ended. All tabs share the storage, so a change starts from what is stored now, not from the tab's own copy.
 */
import { computed, effect, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { database, homeUrl } from "../client/connection.ts";
import { session } from "../client/session.ts";

const prefix = `quolite ${new URL(homeUrl).pathname} `;
const recentPrefix = `${prefix}recent `;

/** `sessionStorage` belongs to one tab, and survives its reloads. */
type Area = "localStorage" | "sessionStorage";

/** Returns the result of `use`, or null if the browser has no storage or no room in it. */
function withStorage<T>(area: Area, use: (storage: Storage) => T): T | null {
  try {
    return use(window[area]);
  } catch {
    return null;
  }
}

/** The logins of tokens that name no user, which the page can't tell apart. */
const ofNameless = " of a token";

function ofUser(): string {
  const { login, user, methods = [] } = session.value ?? {};
  if (methods.length === 0) return "";
  if (login !== "done") return " of anybody";
  return user == null ? ofNameless : ` of ${JSON.stringify(user)}`;
}

/** The page's database and user, as the end of a key. It is empty for the default database of a node without logins. */
export const owner: ReadonlySignal<string> = computed(() => {
  const name = session.value?.database ?? database;
  return `${name === null ? "" : ` in ${JSON.stringify(name)}`}${ofUser()}`;
});

class Stored<T> {
  readonly #key: ReadonlySignal<string>;
  /** All areas are written, and the first one that has the key is read. */
  readonly #areas: readonly Area[];
  readonly #state: ReadonlySignal<Signal<T>>;
  #isStored = true;

  constructor(keyOf: () => string, initial: T, areas: readonly Area[]) {
    this.#key = computed(keyOf);
    this.#areas = areas;
    this.#state = computed(() => signal(this.#read(this.#key.value) ?? initial));
    if (areas.includes("sessionStorage")) return;
    addEventListener("storage", ({ key }) => {
      if (key === this.#key.peek()) this.#state.peek().value = this.#read(key) ?? initial;
    });
  }

  get value(): T {
    return this.#state.value.value;
  }

  set value(value: T) {
    const text = JSON.stringify(value);
    const results = this.#areas.map((area) => withStorage(area, (storage) => storage.setItem(this.#key.peek(), text)));
    this.#isStored = !results.includes(null);
    this.#state.peek().value = value;
  }

  /** False if the browser has refused the last change, which then lasts only as long as the page. */
  get isStored(): boolean {
    return this.#isStored;
  }

  peek(): T {
    return this.#state.peek().peek();
  }

  /** Changes the stored value, which another tab may just have changed. */
  update(change: (old: T) => T): void {
    const stored = this.#isStored ? this.#read(this.#key.peek()) : null;
    this.value = change(stored ?? this.peek());
  }

  #read(key: string): T | null {
    const values = this.#areas.map((area) =>
      withStorage<T>(area, (storage) => JSON.parse(storage.getItem(key) ?? "null")),
    );
    return values.find((value) => value !== null) ?? null;
  }
}

/** Returns a user's state for all databases, which outlasts a logout. */
export const kept = <T>(name: string, initial: T): Stored<T> =>
  new Stored(() => `${prefix}${name} of ${session.value?.user ?? ""}`, initial, ["localStorage"]);

/** Returns a user's state for the page's database, which a logout removes. */
export const remembered = <T>(name: string, initial: T): Stored<T> =>
  new Stored(() => recentPrefix + name + owner.value, initial, ["localStorage"]);

/** Like `remembered`, but each tab has its own value. A new tab starts with the one that was changed last. */
export const rememberedInTab = <T>(name: string, initial: T): Stored<T> =>
  new Stored(() => recentPrefix + name + owner.value, initial, ["sessionStorage", "localStorage"]);

function forget(keyEnd: string): void {
  for (const area of ["localStorage", "sessionStorage"] as const)
    withStorage(area, (storage) => {
      for (const key of Object.keys(storage))
        if (key.startsWith(recentPrefix) && key.endsWith(keyEnd)) storage.removeItem(key);
    });
}

export const forgetAll = (): void => forget("");

// The next token without a name may be somebody else's.
effect(() => {
  if (session.value?.login === "needed") forget(ofNameless);
});
