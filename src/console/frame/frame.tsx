import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { database, isLost, lacksMajority, readOwnCopy, readsOwnCopy } from "../client/connection.ts";
import { askForLogin, logOut, may, mayFully, session } from "../client/session.ts";
import { ChosenTable } from "../data/chosen-table.tsx";
import { edits } from "../data/edits.ts";
import { importedFile } from "../files/imported-file.ts";
import { Button, Empty, Shortcut } from "../parts/controls.tsx";
import { address, go } from "../state/address.ts";
import { followCluster } from "../state/cluster.ts";
import { follow } from "../state/commits.ts";
import { followCounts } from "../state/counts.ts";
import { complain, notice } from "../state/notice.ts";
import { forgetAll } from "../state/remembered.ts";
import { followSchema } from "../state/schema.ts";
import { later, loadAll, parts } from "./later.ts";
import { isFileOver, isPaletteOpen, listenToPage } from "./page-events.ts";
import { Palette } from "./palette.tsx";
import { Strip } from "./strip.tsx";
import { TableList } from "./table-list.tsx";
import { views } from "./views.ts";

/** Time that the first table has the connections for itself. */
const headStartMs = 1000;

/** Starts all that the page follows. Returns the function that ends it. */
function start(): () => void {
  const { loopback, recording_changes } = session.peek() ?? {};
  const stops = [listenToPage(), followCluster(), ...(may("query") ? [followSchema(), followCounts()] : [])];
  // Recording makes writes dearer, so a node in production needs somebody's click.
  follow(mayFully("query") && (loopback === true || recording_changes === true));
  const timer = setTimeout(loadAll, headStartMs);
  return () => {
    clearTimeout(timer);
    for (const stop of stops) stop();
  };
}

const laterViews = {
  query: "QueryView",
  changes: "ChangesView",
  activity: "ActivityView",
  cluster: "ClusterView",
  tokens: "TokensView",
  rejections: "RejectionsView",
} as const;

function View(): VNode | null {
  const { view } = address.value;
  const [first] = views.value;
  const isAllowed = views.value.some(({ link }) => link === `#${view}`);
  useLayoutEffect(() => {
    if (!isAllowed && first !== undefined) go(first.link, "replace");
  }, [isAllowed, first]);
  if (!isAllowed)
    return (
      <Empty>
        <h1>There is nothing that you may see</h1>
        <p>The console needs the permission “query” or “status”.</p>
      </Empty>
    );
  if (view === "data") return <ChosenTable />;
  const Later = later()?.[laterViews[view]];
  return Later === undefined ? null : <Later />;
}

function Account(): VNode | null {
  const { login, user, methods = [] } = session.value ?? {};
  const leave = (): void => {
    forgetAll();
    logOut().catch(complain);
  };
  return (
    <>
      {!may("execute") && <span class="quiet wide">Read only</span>}
      {login === "none" && methods.length > 0 && (
        <Button kind="text" class="quiet" onClick={askForLogin}>
          Log in
        </Button>
      )}
      {login === "done" && (
        <Button kind="text" class="quiet" onClick={leave}>
          Log out<span class="wide"> {user}</span>
        </Button>
      )}
    </>
  );
}

const NoMajority = (): VNode => (
  <div class="outage" role="alert">
    <p class="grow">
      <b>The cluster has no majority.</b>{" "}
      {readsOwnCopy.value
        ? "You are reading this node’s copy, which may be out of date. Writes wait until enough nodes are back."
        : "Reads and writes wait until enough nodes are back."}
    </p>
    {may("query") && !readsOwnCopy.value && <Button onClick={readOwnCopy}>Read this node’s copy</Button>}
  </div>
);

/** The page around the views. */
export function Frame(): VNode {
  const isListOpen = useSignal(false);
  const main = useRef<HTMLElement>(null);
  const { view, table } = address.value;
  const ImportDialog = importedFile.value && later()?.ImportDialog;
  const StallBanner = may("all") && parts.value?.StallBanner;
  const SaveBar = (edits.value.size > 0 ? later() : parts.value)?.SaveBar;
  const ExportNote = parts.value?.ExportNote;
  useLayoutEffect(start, []);
  useEffect(() => {
    isListOpen.value = false;
    document.title = `${table ?? views.value.find(({ link }) => link === `#${view}`)?.name ?? "Console"} · ${database ?? "quolite"}`;
  }, [address.value]);

  const toggleList = (): void => {
    isListOpen.value = !isListOpen.value;
  };
  const openPalette = (): void => {
    isPaletteOpen.value = true;
  };
  function closePalette(hasGone: boolean): void {
    isPaletteOpen.value = false;
    if (!hasGone) return;
    // An open dialog keeps the focus. A view that opens later takes it from `main`.
    document.querySelector<HTMLDialogElement>(".palette")?.close();
    (main.current?.querySelector<HTMLElement>(".editor, .grid") ?? main.current)?.focus();
  }

  return (
    <div class={isListOpen.value ? "frame list-open" : "frame"}>
      <header class="top">
        <button
          type="button"
          class="icon burger"
          aria-label="Tables"
          aria-expanded={isListOpen.value}
          onClick={toggleList}
        >
          <svg width="16" height="16" viewBox="0 0 16 16" aria-hidden="true">
            <path d="M1 3.5h14M1 8h14M1 12.5h14" stroke="currentColor" stroke-width="1.5" />
          </svg>
        </button>
        <span class="brand wide">quolite</span>
        <nav aria-label="Views">
          {views.value.map(({ name, link }) => (
            <a key={name} href={link} aria-current={link === `#${view}` ? "page" : undefined}>
              {name}
            </a>
          ))}
        </nav>
        <Button kind="text" class="quiet wide" onClick={openPalette}>
          Go to
          <Shortcut name="K" />
        </Button>
        <Account />
      </header>
      <TableList />
      <main ref={main} tabIndex={-1}>
        {lacksMajority.value && !isLost.value && <NoMajority />}
        {StallBanner && <StallBanner />}
        <View />
        {SaveBar && <SaveBar />}
        <div role="status">
          {ExportNote && <ExportNote />}
          {notice.value && <p class={notice.value.isError ? "notice error" : "notice"}>{notice.value.text}</p>}
        </div>
      </main>
      <Strip />
      {isPaletteOpen.value && <Palette close={closePalette} />}
      {importedFile.value && ImportDialog && <ImportDialog key={importedFile.value} file={importedFile.value} />}
      {isFileOver.value && <p class="drop-target">Drop a CSV, Excel or SQLite file</p>}
    </div>
  );
}
