import { hasPermission } from "../../auth/mod.ts";
import { done, failed, type Outcome, type TableRules } from "../../base/mod.ts";
import type { CallArguments } from "../../peers/wire/mod.ts";
import { type LocalOperations, localSql, type NotLeader } from "../../requests/local/mod.ts";
import { type Caller, internalOptions, type Refusal, refusalOf } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { decodeOutboxAnswer, formatOfPart, joinBatch, type KeptWrite, unadmitted } from "../../sql/request/mod.ts";
import { optionsOf, refusal, type TextReply, textReply, unavailable } from "../../sql/results/mod.ts";
import type { Tokens } from "../tokens/mod.ts";
import { type KeptRow, readKept } from "./kept-rows.ts";

const noSuchWrite = (id: string): TextReply =>
  refusal(
    "NO_SUCH_WRITE",
    `this database keeps no rejected write ${id}: it may have been retried or discarded already`,
  );

interface OrdersContext {
  readonly local: Pick<LocalOperations, "statements">;
  readonly tokens: Pick<Tokens, "findWithoutLag"> | null;
}

type Order = CallArguments["rejection"];

/** What a retry runs, and within which rules. */
interface Attempt {
  readonly body: Uint8Array;
  readonly format: KeptWrite["format"];
  readonly tableRules: TableRules | undefined;
}

const nothingToRun: Attempt = { body: new Uint8Array(0), format: "json", tableRules: undefined };

/** Retries and discards rejected writes on the leader. The writer makes sure that a write is applied at most once (`kept-write.ts`). */
export class RejectionOrders {
  readonly #context: OrdersContext;

  constructor(context: OrdersContext) {
    this.#context = context;
  }

  /** `body` has checked statements that run in place of the write's own. Resolves to null if the order has settled the write. */
  async carryOut(order: Order, body: Uint8Array | null, caller: Caller): Promise<Refusal | NotLeader | null> {
    const { type, id, database, timeoutMs } = order;
    const { local } = this.#context;
    const choice = database === undefined ? {} : { database, isConfined: true };
    const found = await readKept(localSql(local, caller), id, internalOptions("strong", optionsOf(choice), timeoutMs));
    if (!found.ok)
      return found.error.type === "no-leader" ? { type: "not-leader", isRead: false } : refusalOf(found.error);
    if (found.value === null) return noSuchWrite(id);
    const attempt = type === "discard" ? done(nothingToRun) : await this.#attemptOf(found.value, body, database);
    if (!attempt.ok) return attempt.error;

    const { origin, account } = found.value.write;
    const { format, tableRules } = attempt.value;
    const place = { file: origin.file, after: origin.position, order: { type, birthMs: origin.birthMs } };
    const outbox = { ...place, account, format, isLastTry: false };
    const options = optionsOf({ ...choice, tableRules, transaction: true, isStrict: format === "json", outbox });
    const requestOptions = internalOptions("weak", options, timeoutMs);
    const work = { kind: kinds.execute.batch, body: joinBatch([attempt.value.body]), requestOptions };
    const reply = await local.statements(work, caller);
    if (reply.type === "json") return reply.failure === null ? verdictOf(reply.body) : textReply(reply.failure);
    if (reply.type === "stream") throw new Error("the answer to a batch is never streamed");
    return reply.type === "error" ? refusalOf(reply) : reply;
  }

  /** The operator's own statements run with the operator's rights. A device's never get more than its token has now. */
  async #attemptOf(
    kept: KeptRow,
    given: Uint8Array | null,
    database: string | undefined,
  ): Promise<Outcome<Attempt, Refusal>> {
    const { write, body } = kept;
    const barred = barOf(write);
    if (barred !== null) return failed(refusal("CONFLICT", barred));
    if (given !== null) return done({ body: given, format: formatOfPart(given[0]), tableRules: undefined });
    if (body === null)
      return failed(
        refusal(
          "CONFLICT",
          "the hub had no room for this write's statements: send it again from its device, or retry it with statements",
        ),
      );
    const rules = await this.#rulesOf(write.token, database);
    return rules.ok ? done({ body, format: write.format, tableRules: rules.value }) : rules;
  }

  async #rulesOf(name: string, database: string | undefined): Promise<Outcome<TableRules | undefined, Refusal>> {
    const { local, tokens } = this.#context;
    const query = ["SELECT hash FROM sqlite_tokens WHERE name = ? AND name > ''", name] as const;
    const rows = await localSql(local).query(query, internalOptions("weak"));
    if (!rows.ok) return failed(refusalOf(rows.error));
    const hash = rows.value[0]?.[0];
    const token = typeof hash === "string" ? await tokens?.findWithoutLag(hash) : undefined;
    if (token === "unavailable") return failed(unavailable(`the token ${name} can't be checked now`));
    const mayWrite =
      typeof token === "object" &&
      hasPermission(token.permissions, "execute") &&
      (token.isDefaultOnly === true ? undefined : (token.database ?? database)) === database;
    if (mayWrite) return done(token.tableRules);
    const advice = "create a token of that name, or retry with statements, which then run with your own rights";
    return failed(
      refusal(
        "CONFLICT",
        `the token ${name}, which has sent this write, can no longer write to this database: ${advice}`,
      ),
    );
  }
}

/** Returns why a write must not be retried at the hub, whatever the statements, or null. */
export function barOf({ isNoted, code }: KeptWrite): string | null {
  if (code === unadmitted.expired.code)
    return "this write may have been applied already: check the data, and discard it";
  if (isNoted) return null;
  return "this write came from or through quolite 0.8.0, whose device could apply it a second time: send it again from the device, or discard it";
}

/** A write that fails again is a conflict whatever its code, because a 401 would seem to concern the operator's credentials. */
function verdictOf(body: Uint8Array): TextReply | null {
  const answer = decodeOutboxAnswer(body);
  if (answer === null) throw new Error("the writer has answered an order with something else than a mark");
  const [rejection] = answer.rejections;
  const fault = rejection === undefined ? answer.obstacle : { code: rejection.code, message: rejection.error };
  return fault === null ? null : textReply({ code: fault.code ?? "FAILED", message: fault.message }, 409);
}
