import { failed, type Outcome } from "../../base/mod.ts";
import { type TransferTimeout, unlessAborted } from "../../ports/mod.ts";
import { observed, unpacked } from "./body-streams.ts";
import type { RestorePlan } from "./plans.ts";
import type { CheckedFile, Receiver, RestoreSource } from "./restore.ts";
import { openBackup } from "./stored-backups.ts";

/** The backup that an `-auto-restore` file names. */
export class BackupSource implements RestoreSource {
  readonly flag = "auto-restore";
  readonly name: string;
  readonly timeout: TransferTimeout;
  readonly continuesOnFailure: boolean;
  readonly #plan: RestorePlan;

  constructor(plan: RestorePlan) {
    this.#plan = plan;
    this.name = plan.place.name;
    this.timeout = plan.timeout;
    this.continuesOnFailure = plan.continuesOnFailure;
  }

  async download(
    { identity, gunzip, check, received, say }: Receiver,
    signal: AbortSignal,
  ): Promise<Outcome<CheckedFile>> {
    const backup = await openBackup(this.#plan.place, this.#plan.isTimestamped, signal);
    if (backup === null) throw new Error("there is no such backup");
    say(`downloading ${backup.key}`);
    let interruption: { readonly error: unknown } | null = null;
    let isDamaged = false;
    const decrypted = await unlessAborted(signal, identity.decrypted(backup.body, backup.key));
    const body = observed(decrypted, signal, {
      passed: received,
      broken: (error) => {
        interruption = { error };
      },
    });
    const plain = unpacked(body, gunzip, () => {
      isDamaged = true;
    });
    const checked = await check(plain);
    const { error } = interruption ?? { error: null };
    if (error !== null) throw error;
    return isDamaged ? failed("the gzip data is damaged") : checked;
  }
}
