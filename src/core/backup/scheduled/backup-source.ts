import { failed, type Outcome } from "../../base/mod.ts";
import { type TransferTimeout, unlessAborted } from "../../ports/mod.ts";
import { observed, unpacked } from "./body-streams.ts";
import type { Origin } from "./descent.ts";
import type { RestorePlan } from "./plans.ts";
import type { CheckedFile, Receiver, RestoreSource } from "./restore.ts";
import { openBackup, StoredBackups, seriesName } from "./stored-backups.ts";

/** The backup that an `-auto-restore` file names. */
export class BackupSource implements RestoreSource {
  readonly flag = "auto-restore";
  readonly name: string;
  readonly timeout: TransferTimeout;
  readonly continuesOnFailure: boolean;
  origin: Origin | null = null;
  readonly #plan: RestorePlan;
  readonly #needsUploader: boolean;

  /** `needsUploader` costs a request, and is true if the new cluster makes scheduled backups itself. */
  constructor(plan: RestorePlan, needsUploader: boolean) {
    this.#needsUploader = needsUploader;
    this.#plan = plan;
    this.name = plan.place.name;
    this.timeout = plan.timeout;
    this.continuesOnFailure = plan.continuesOnFailure;
  }

  async download(
    { identity, gunzip, check, received, say }: Receiver,
    signal: AbortSignal,
  ): Promise<Outcome<CheckedFile>> {
    const { place, isTimestamped } = this.#plan;
    const backup = await openBackup(place, isTimestamped, signal);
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
    const backups = new StoredBackups(place, isTimestamped);
    // A backup can be restored without its description.
    const clusterId = this.#needsUploader ? await backups.uploaderOf(backup.key, signal).catch(() => null) : null;
    this.origin = { type: "backup", clusterId, series: seriesName(place) };
    return isDamaged ? failed("the gzip data is damaged") : checked;
  }
}
