import type { VNode } from "preact";
import { may } from "../client/session.ts";
import { takeFile } from "../files/chosen-file.ts";
import { useAction } from "../parts/action.ts";
import { Button, Empty, Fault, FileButton } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { SqlLines } from "../parts/proposal.tsx";
import { creation, openShop } from "./open-shop.ts";

/** The first page of an empty database. */
export function Welcome(): VNode {
  const opening = useAction();
  const page = useFirstFocus<HTMLDivElement>("h1");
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
