import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { database } from "../client/connection.ts";
import { mayFully, session } from "../client/session.ts";
import { Button } from "../parts/controls.tsx";
import { Finder, type Target } from "../parts/finder.tsx";
import { messageOf, sizeText } from "../parts/wording.ts";
import { address } from "../state/address.ts";
import { awaitFirstDatabase, type DatabasePage, firstDatabases, listDatabases } from "../state/databases.ts";

interface Found {
  readonly targets: readonly Target[];
  readonly remark: string | null;
}

const defaultName = "Default database";
const prefixOf = (text: string): string => text.trim().toLowerCase();

export const targetsOf = ({ databases }: DatabasePage): readonly Target[] =>
  databases.map(({ name, bytes, user_version }) => ({
    name,
    hint: `version ${user_version}, ${sizeText(bytes)}`,
    link: `?db=${name}`,
  }));

async function find(prefix: string): Promise<Found> {
  try {
    const page = await listDatabases(prefix);
    const remark = page.next === null ? null : "There are more. Type the beginning of a name.";
    return { targets: targetsOf(page), remark };
  } catch (error) {
    return { targets: [], remark: messageOf(error) };
  }
}

/** The name of the page's database, which opens the list of all. Nothing shows while the cluster has no named ones. */
export function DatabaseSwitch(): VNode | null {
  const isOpen = useSignal(false);
  const found = useSignal<Found>({ targets: [], remark: null });
  const wanted = useRef("");
  const bound = session.value?.database;
  const maySwitch = bound === undefined && mayFully("query");
  const hasNamed = database !== null || Boolean(firstDatabases.value?.databases.length);

  async function search(text: string): Promise<void> {
    const prefix = prefixOf(text);
    wanted.current = prefix;
    const result = await find(prefix);
    if (prefix === wanted.current) found.value = result;
  }
  useEffect(() => void (isOpen.value && search("")), [isOpen.value]);
  useEffect(() => {
    const controller = new AbortController();
    if (maySwitch && database === null) void awaitFirstDatabase(controller.signal);
    return () => controller.abort();
  }, [maySwitch]);

  const targetsFor = (text: string): readonly Target[] => [
    ...(text === "" ? [{ name: defaultName, hint: "without a name", link: "./" }] : []),
    ...found.value.targets.filter(({ name }) => name.startsWith(prefixOf(text))),
  ];
  const show = (isShown: boolean) => (): void => {
    isOpen.value = isShown;
  };
  const name = bound ?? database ?? defaultName;
  if (bound === undefined && !hasNamed) return null;
  // The address may be the previous user's, or come from a link.
  if (bound !== undefined && database !== null && database !== bound)
    return (
      <p class="database">
        <a href="./">Open {bound}</a>
      </p>
    );
  if (!maySwitch) return <p class="database">{name}</p>;
  return (
    <>
      <Button kind="text" class="database" label={`${name}: switch the database`} onClick={show(true)}>
        <span>{name}</span> <small>Switch</small>
      </Button>
      {isOpen.value && (
        <Finder
          label="Databases"
          placeholder="Go to a database"
          listLabel="Names and sizes"
          remark={found.value.remark}
          targetsFor={targetsFor}
          typed={search}
          // The page loads anew, so that nothing of one database shows in another.
          open={({ link }) => location.assign(`${link}#${address.peek().view}`)}
          close={show(false)}
        />
      )}
    </>
  );
}
