import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { withDatabase } from "../../core/client/protocol/mod.ts";
import { database, Refusal, sendOnce, sendWithRetries } from "../client/connection.ts";
import { mayFully } from "../client/session.ts";
import { useAction } from "../parts/action.ts";
import { Button, Empty, Fault } from "../parts/controls.tsx";

interface Rejection extends Readonly<Record<"id" | "token" | "rejected_at" | "code" | "error", string>> {
  readonly added_at: string | null;
  readonly body: string | null;
  readonly retryable: boolean;
}

interface Page {
  readonly rejections: readonly Rejection[];
  readonly next: string | null;
}

/** A value as the library's writes have it. */
interface Value {
  readonly type: string;
  readonly value?: string | number;
}

interface Step {
  readonly stmt: {
    readonly sql: string;
    readonly args?: readonly Value[];
    readonly named_args?: readonly { readonly name: string; readonly value: Value }[];
  };
}

const textLengthMax = 4000;
const noRetry = "A retry here could apply this write twice.";

const valueText = ({ type, value }: Value): string =>
  type === "text" ? JSON.stringify(value) : String(value ?? type.toUpperCase());

function stepText({ stmt: { sql, args = [], named_args: named = [] } }: Step): string {
  const values = [...args.map(valueText), ...named.map(({ name, value }) => `${name} = ${valueText(value)}`)];
  return values.length === 0 ? sql : `${sql}  -- ${values.join(", ")}`;
}

/** Returns a line for each statement of the library's writes. Those that were added over HTTP are legible as they are. */
function statementsText(body: string): string {
  try {
    return JSON.parse(body).batch.steps.map(stepText).join("\n");
  } catch {
    return body;
  }
}

const shortened = (text: string): string => (text.length > textLengthMax ? `${text.slice(0, textLengthMax)}…` : text);
const timeText = (time: string): string => new Date(time).toLocaleString();

function Write({ write, settled }: { readonly write: Rejection; readonly settled: (news: string) => void }): VNode {
  const { id, token, added_at: addedAt, rejected_at: rejectedAt, error, body, retryable } = write;
  const { start, isBusy, fault } = useAction();

  async function order(method: "POST" | "DELETE", news: string): Promise<void> {
    try {
      await sendOnce(withDatabase(`rejections/${id}`, database), { method });
      settled(news);
    } catch (thrown) {
      if (!(thrown instanceof Refusal) || thrown.response.headers.get("x-quolite-error") !== "NO_SUCH_WRITE")
        throw thrown;
      settled(`Somebody else has already retried or discarded ${id}.`);
    }
  }
  const retry = (): void => start(() => order("POST", `Applied ${id}.`));
  function discard(): void {
    if (confirm(`Discard the write ${id} of ${token}? It can never be applied after that.`))
      start(() => order("DELETE", `Discarded ${id}.`));
  }

  return (
    <li>
      <p>
        <strong>{token}</strong>
        <span class="quiet">
          {id}, {addedAt !== null && `added ${timeText(addedAt)}, `}rejected {timeText(rejectedAt)}
        </span>
      </p>
      <p class="bad">{error}</p>
      {body === null ? (
        <p class="quiet">There was no room for its statements. The device has them.</p>
      ) : (
        <pre>{shortened(statementsText(body))}</pre>
      )}
      <Fault text={fault && `Your last attempt has failed: ${fault}`} />
      {mayFully("execute") && (
        <p>
          {retryable && body !== null && (
            <Button label={`Retry ${id}`} isBusy={isBusy} onClick={retry}>
              Retry
            </Button>
          )}
          <Button label={`Discard ${id}`} isBusy={isBusy} onClick={discard}>
            Discard
          </Button>
          {!retryable && <span class="quiet">{noRetry}</span>}
        </p>
      )}
    </li>
  );
}

/** Lists, retries and discards the writes of guests that the hub has rejected in the page's database. */
export function RejectionsView(): VNode {
  const list = useSignal<Page | null>(null);
  const news = useSignal("");
  const { start, isBusy, fault } = useAction();
  const { rejections = [], next = null } = list.value ?? {};

  async function load(after = ""): Promise<void> {
    const page = await sendWithRetries<Page>(withDatabase(`rejections?after=${after}`, database));
    list.value = { ...page, rejections: after === "" ? page.rejections : [...rejections, ...page.rejections] };
  }
  function remove(settled: Rejection, text: string): void {
    const page = list.value;
    list.value = page && { ...page, rejections: page.rejections.filter((write) => write !== settled) };
    news.value = text;
  }
  useEffect(() => start(load), []);

  return (
    <div class="page">
      <header class="bar">
        <h1>Rejected writes</h1>
        <span class="quiet" role="status">
          {news.value}
        </span>
        <Button isBusy={isBusy} onClick={() => start(load)}>
          Refresh
        </Button>
      </header>
      <div class="sheet rejections">
        <Fault text={fault} />
        {list.value !== null && rejections.length === 0 && next === null && (
          <Empty>No write from a guest's outbox waits for a decision in this database.</Empty>
        )}
        <ul>
          {rejections.map((write) => (
            <Write key={write.id} write={write} settled={(text) => remove(write, text)} />
          ))}
        </ul>
        {next !== null && <Button onClick={() => start(() => load(next))}>Show more</Button>}
      </div>
    </div>
  );
}
