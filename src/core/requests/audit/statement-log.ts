import type { FindUser } from "../../auth/mod.ts";
import { andThen, logFields, logQuoted, unreachable } from "../../base/mod.ts";
import type { Logger, Timers } from "../../ports/mod.ts";
import type { SchemaStatement, StatementNote } from "../../sql/statistics/mod.ts";
import { AuditLimits, type AuditLine } from "./audit-limits.ts";
import { clientName, type Members, type Sender } from "./sender.ts";

/** `unknown`: the changes may or may not have been committed. */
export type CommitOutcome = "ok" | "unknown" | "undone";

interface LoggedTask {
  schemaStatements: readonly SchemaStatement[] | null;
  senderOf(part: number | null): Sender | undefined;
}

interface StatementLogParts {
  members(): Members;
  readonly userOf: FindUser;
  readonly timers: Pick<Timers, "after">;
  readonly log: Logger;
}

/** Joins the threads' notes with the senders and outcomes of their requests. */
export class StatementLog {
  readonly #parts: StatementLogParts;
  readonly #limits: AuditLimits;

  constructor(parts: StatementLogParts) {
    this.#parts = parts;
    this.#limits = new AuditLimits(parts.timers, (line) => parts.log.log("audit", line));
  }

  /** A thread sends its notes before the result, so `task` is missing only if the request was given up. */
  noted(task: LoggedTask | undefined, note: StatementNote): void {
    switch (note.type) {
      case "schema":
        if (task !== undefined) task.schemaStatements = note.statements;
        break;
      case "refusal": {
        const text = `${logFields({ db: note.db })} reason=${logQuoted(note.reason)}`;
        this.#audit(task?.senderOf(note.part), "refusal", text, (from) => `refused a statement${from}${text}`);
        break;
      }
      case "slow": {
        const others = note.skipped === 0 ? "" : ` (${note.skipped} others since the last line)`;
        this.#withUser(task?.senderOf(note.part), (user) =>
          this.#parts.log.log("slow-query", note.text + logFields({ user }) + others),
        );
        break;
      }
      case "queries":
        for (const line of note.lines) this.#parts.log.log("db-query", line);
        break;
      default:
        unreachable(note);
    }
  }

  /** Logs the schema changes of a request whose commit has ended. */
  settled(task: LoggedTask, outcome: CommitOutcome): void {
    const statements = task.schemaStatements;
    task.schemaStatements = null;
    if (statements === null || outcome === "undone") return;
    for (const { sql, kind, db, part, beganMs, more } of statements) {
      const before = new Date(beganMs).toISOString();
      const fields = logFields({ db, before, outcome, more: more === 0 ? null : `${more}` });
      this.#audit(task.senderOf(part), kind, sql, (from) => `schema change${from}${fields} sql=${logQuoted(sql)}`);
    }
  }

  /** Logs the client of a request for the leader, which sees only this node's address. */
  forwarded(sender: Sender, db: string | undefined, sql: string): void {
    this.#audit(sender, "forward", sql, (from) => `forwarding${from}${logFields({ db })} sql=${logQuoted(sql)}`);
  }

  /** `user` is null if this node has never accepted the token. */
  refusedToken(client: string, user: string | null, reason: string): void {
    const line = `refused a token${logFields({ user, client })} reason=${logQuoted(reason)}`;
    this.#limits.add({ kind: "token", who: logFields({ client }), text: user ?? "", line });
  }

  close(): void {
    this.#limits.endWindow();
  }

  #audit(sender: Sender | undefined, kind: AuditLine["kind"], text: string, lineOf: (from: string) => string): void {
    if (sender === undefined || sender.isEmbedded === true || sender.isHousekeeping === true) return;
    const client = sender.forwardedFor ?? clientName(this.#parts.members(), sender.remoteAddress);
    this.#withUser(sender, (user) => {
      const who = logFields(user === null ? { client } : { user });
      this.#limits.add({ kind, who, text, line: lineOf(logFields({ user, client })) });
    });
  }

  #withUser(sender: Sender | undefined, write: (user: string | null) => void): void {
    const { authorization = null, remoteAddress = "" } = sender ?? {};
    void andThen(this.#parts.userOf({ authorization, remoteAddress }), write);
  }
}
