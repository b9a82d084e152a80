import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { Button } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { go } from "../state/address.ts";
import { notify } from "../state/notice.ts";
import { kept } from "../state/remembered.ts";
import { history } from "./runs.ts";

interface NamedQuery {
  readonly name: string;
  readonly link: string;
}

const named = kept<readonly NamedQuery[]>("queries", []);

function forget(name: string): void {
  named.update((queries) => queries.filter((query) => query.name !== name));
}

function keep(added: NamedQuery): void {
  named.update((queries) => [added, ...queries.filter(({ name }) => name !== added.name)]);
  if (!named.isStored)
    notify(`The browser’s storage is full or turned off, so a reload will lose “${added.name}”.`, true);
}

/** A browser ignores a link to the present address, but the editor may have another text by now. */
function reopen(event: MouseEvent, link: string): void {
  if (location.hash !== link) return;
  event.preventDefault();
  go(link, "replace");
}

function NameField({ end }: { readonly end: (name: string) => void }): VNode {
  const field = useFirstFocus<HTMLDivElement>("input");
  return (
    <div ref={field}>
      <input
        aria-label="Name of the query"
        placeholder="Name, then Enter"
        onKeyDown={(event) => {
          if (event.key !== "Enter" && event.key !== "Escape") return;
          event.preventDefault();
          end(event.key === "Enter" ? event.currentTarget.value.trim() : "");
        }}
      />
    </div>
  );
}

interface Props {
  /** Link to what the view shows now, or null if the editor is empty. */
  readonly link: string | null;
  readonly open: (sql: string) => void;
}

/** Queries with a name, and the statements that have run. Both stay in this browser. */
export function History({ link, open }: Props): VNode {
  const isNaming = useSignal(false);
  function end(name: string): void {
    isNaming.value = false;
    if (name !== "" && link !== null) keep({ name, link });
  }
  return (
    <section class="history" aria-label="History">
      <header>
        <h2>{named.value.length > 0 ? "Named" : "History"}</h2>
        {link !== null && (
          <Button
            kind="link"
            onClick={() => {
              isNaming.value = !isNaming.value;
            }}
          >
            Name this query
          </Button>
        )}
      </header>
      {isNaming.value && <NameField end={end} />}
      <ul>
        {named.value.map((query) => (
          <li key={query.name}>
            <a href={query.link} onClick={(event) => reopen(event, query.link)}>
              {query.name}
            </a>
            <Button kind="text" class="icon on-hover" label={`Forget ${query.name}`} onClick={() => forget(query.name)}>
              ×
            </Button>
          </li>
        ))}
      </ul>
      {named.value.length > 0 && <h2>History</h2>}
      {history.value.length === 0 && <p>Statements that you run stay here, in this browser.</p>}
      {history.value.map((sql) => (
        <Button key={sql} kind="text" class="past" title={sql.slice(0, 1000)} onClick={() => open(sql)}>
          {sql.slice(0, 100)}
        </Button>
      ))}
    </section>
  );
}
