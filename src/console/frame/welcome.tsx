import type { VNode } from "preact";
import { database } from "../client/connection.ts";
import { may, mayFully, session } from "../client/session.ts";
import { takeFile } from "../files/chosen-file.ts";
import { useAction } from "../parts/action.ts";
import { Button, Empty, Fault, FileButton } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { SqlLines } from "../parts/proposal.tsx";
import { type DatabasePage, firstDatabases } from "../state/databases.ts";
import { targetsOf } from "./database-switch.tsx";
import { creation, openShop } from "./open-shop.ts";

/** The first page of an empty database. If that is the default one, the data may well be in named databases. */
export function Welcome(): VNode | null {
  if (database !== null || session.value?.database !== undefined || !mayFully("query")) return <WaysToBegin />;
  const first = firstDatabases.value;
  if (first === null) return null;
  return first.databases.length > 0 ? <NamedDatabases first={first} /> : <WaysToBegin />;
}

function NamedDatabases({ first }: { readonly first: DatabasePage }): VNode {
  const page = useFirstFocus<HTMLDivElement>("h1");
  return (
    <div ref={page} class="welcome">
      <h1 tabIndex={-1}>Choose a database</h1>
      <p>
        The default database has no tables.{" "}
        {first.next === null
          ? "These are the named ones."
          : "These are the first named ones, and “Switch” finds the others."}
      </p>
      <ul>
        {targetsOf(first).map(({ name, hint, link }) => (
          <li key={name}>
            <h2>{name}</h2>
            <p>{hint}</p>
            <a class="plain" href={link} aria-label={`Open ${name}`}>
              Open
            </a>
          </li>
        ))}
      </ul>
    </div>
  );
}

function WaysToBegin(): VNode {
  const opening = useAction();
  const page = useFirstFocus<HTMLDivElement>("h1");
  if (session.value?.tables)
    return (
      <Empty>
        <h1>There are no tables that your token may read</h1>
      </Empty>
    );
  if (!may("execute"))
    return (
      <Empty>
        <h1>This database is empty</h1>
        <p>Tables appear here as soon as somebody creates them.</p>
      </Empty>
    );
  return (
    <div ref={page} class="welcome">
      <h1 tabIndex={-1}>This database is empty</h1>
      <p>There are three ways to begin.</p>
      <ul>
        <li>
          <h2>Try an example</h2>
          <p>Three tables of a made-up tea shop. Its customers buy while you look, and one click removes it again.</p>
          <details>
            <summary>Show its SQL</summary>
            <SqlLines statements={creation.map((sql) => sql.replace(/\s+/g, " "))} />
          </details>
          <Button kind="main" isBusy={opening.isBusy} onClick={() => opening.start(openShop)}>
            Open the shop
          </Button>
        </li>
        <li>
          <h2>Bring a file</h2>
          <p>CSV, Excel or SQLite. You can also drop it anywhere on this page.</p>
          <FileButton class="plain" take={takeFile}>
            Choose a file
          </FileButton>
        </li>
        <li>
          <h2>Write SQL</h2>
          <p>The dialect is SQLite’s. Begin with CREATE TABLE.</p>
          <a class="plain" href="#query">
            Open the editor
          </a>
        </li>
      </ul>
      <Fault text={opening.fault} />
    </div>
  );
}
