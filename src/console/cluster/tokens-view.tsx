import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { database, sendOnce, sendWithRetries } from "../client/connection.ts";
import { useAction } from "../parts/action.ts";
import { Button, Fault } from "../parts/controls.tsx";
import { cluster } from "../state/cluster.ts";
import { listDatabases } from "../state/databases.ts";
import { canLogIn, checkedName, permissionsIn, termsOf } from "./token-form.ts";

interface Token extends Readonly<Record<"db" | "expires" | "subject", string | null>> {
  readonly name: string;
  readonly perms: readonly string[];
  readonly tables?: Readonly<Record<string, readonly string[]>>;
  readonly secret?: string;
  readonly invalid?: true;
  readonly seen?: Seen;
}

interface Seen extends Readonly<Record<"outbox_pending" | "outbox_rejected", number | null>> {
  readonly at: string;
  readonly connected: boolean;
}

const pathOf = (name: string): string => `tokens/${encodeURIComponent(name)}`;
const headings = ["Name", "Permissions", "Database", "Tables", "Expires", "Guest last seen", "Action"];
const usualPerms = "query, execute, ui";
const fields = {
  Name: { name: "name", required: true },
  Permissions: { name: "perms", required: true, defaultValue: usualPerms, list: "usual-perms" },
  Database: { name: "db", placeholder: "all, or (default)", defaultValue: database ?? "" },
  Tables: { name: "tables", placeholder: 'all, or {"readings":["insert"]}', size: 28 },
  "Expires in": { name: "expires", placeholder: "never, or 720h" },
};

async function hasDatabase(name: string): Promise<boolean> {
  const { databases } = await listDatabases(name);
  return databases[0]?.name === name;
}

/** Judges by the node's clock, as the node does. */
function Expiry({ expires }: Pick<Token, "expires">): VNode {
  if (expires === null) return <span class="quiet">never</span>;
  const time = new Date(expires);
  const isOver = time.getTime() <= (cluster.value?.time ?? Date.now());
  return isOver ? <span class="bad">expired {time.toLocaleString()}</span> : <span>{time.toLocaleString()}</span>;
}

const ruleLine = ([table, actions]: readonly [string, readonly string[]]): VNode => (
  <div key={table}>
    {table}: {actions.join(", ") || "no access"}
  </div>
);

function seenText({ at, connected, outbox_pending: pending, outbox_rejected: rejected }: Seen): string {
  const when = connected ? "connected" : new Date(at).toLocaleString();
  return [when, pending && `${pending} pending`, rejected && `${rejected} rejected`].filter(Boolean).join(", ");
}

/** Lists, creates and withdraws the cluster's tokens. */
export function TokensView(): VNode {
  const list = useSignal<{ readonly tokens: readonly Token[]; readonly next: string | null }>({
    tokens: [],
    next: null,
  });
  const created = useSignal<Token | null>(null);
  const typedPerms = useSignal(usualPerms);
  const { start, isBusy, fault } = useAction();
  const { tokens, next } = list.value;

  async function load(after = ""): Promise<void> {
    const page = await sendWithRetries<typeof list.value>(`tokens?limit=200&after=${encodeURIComponent(after)}`);
    list.value = { ...page, tokens: after === "" ? page.tokens : [...tokens, ...page.tokens] };
  }
  async function create(form: FormData): Promise<void> {
    const textOf = (field: string): string => String(form.get(field));
    const name = checkedName(textOf("name"));
    const typed = { perms: textOf("perms"), db: textOf("db"), tables: textOf("tables"), expires: textOf("expires") };
    const body = termsOf(typed, await hasDatabase("all"));
    created.value = await sendOnce<Token>(pathOf(name), { body });
    await load();
  }
  async function withdraw(name: string): Promise<void> {
    if (!confirm(`Withdraw the token ${name}? Its clients lose access at once.`)) return;
    await sendOnce(pathOf(name), { method: "DELETE" });
    if (created.value?.name === name) created.value = null;
    list.value = { next, tokens: tokens.filter((token) => token.name !== name) };
  }
  useEffect(() => start(load), []);

  return (
    <div class="page">
      <header class="bar">
        <h1>Tokens</h1>
      </header>
      <div class="sheet tokens">
        <form
          class="actions"
          onInput={({ currentTarget }) => {
            typedPerms.value = String(new FormData(currentTarget).get("perms"));
          }}
          onSubmit={(event) => {
            event.preventDefault();
            start(() => create(new FormData(event.currentTarget)));
          }}
        >
          {Object.entries(fields).map(([label, field]) => (
            <label key={label}>
              {label} <input {...field} autocomplete="off" autocapitalize="none" spellcheck={false} />
            </label>
          ))}
          <datalist id="usual-perms">
            <option value="query, ui">Reads, also in the console</option>
            <option value={usualPerms}>Reads and writes, also in the console</option>
            <option value="query">An application that reads</option>
            <option value="query, execute">An application that reads and writes</option>
            <option value="query, replicate">A guest that reads</option>
            <option value="query, execute, replicate">A guest that reads and writes</option>
          </datalist>
          <button type="submit" class="main" aria-disabled={isBusy || undefined}>
            Create
          </button>
        </form>
        <p class="quiet" aria-live="polite">
          {canLogIn(permissionsIn(typedPerms.value))
            ? "This token can log in to the console."
            : "This token can’t log in to the console. For that, add the permission “ui”."}
        </p>
        <Fault text={fault} />
        {created.value && (
          <p class="try" role="status">
            Copy the secret of {created.value.name} now. It is shown only once: <code>{created.value.secret}</code>
          </p>
        )}
        <table class="list">
          <thead>
            <tr>
              {headings.map((heading) => (
                <th key={heading}>{heading}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {tokens.map(({ name, perms, db, tables, expires, subject, invalid, seen }) => (
              <tr key={name}>
                <td>{subject === null ? name : `${name} (${subject})`}</td>
                <td data-label="Permissions">
                  {invalid ? "invalid: not sealed with the cluster key" : perms.join(", ")}
                </td>
                <td data-label="Database">{db ?? <span class="quiet">all</span>}</td>
                <td data-label="Tables">
                  {tables === undefined ? <span class="quiet">all</span> : Object.entries(tables).map(ruleLine)}
                </td>
                <td data-label="Expires">
                  <Expiry expires={expires} />
                </td>
                <td data-label="Guest last seen">
                  {seen === undefined ? <span class="quiet">never</span> : seenText(seen)}
                </td>
                <td>
                  <Button kind="link" label={`Withdraw ${name}`} onClick={() => start(() => withdraw(name))}>
                    Withdraw
                  </Button>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
        {next !== null && <Button onClick={() => start(() => load(next))}>Show more</Button>}
      </div>
    </div>
  );
}
