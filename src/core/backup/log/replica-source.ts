import { createHasher, type Outcome } from "../../base/mod.ts";
import { type Clock, type FileHandle, fileStream, type Timers } from "../../ports/mod.ts";
import { txidText } from "../../storage/ltx/mod.ts";
import type { ReplicaPlace } from "../objects/mod.ts";
import type { CheckedFile, Origin, Receiver, RestoreSource } from "../scheduled/mod.ts";
import { BackupReplica } from "./replica.ts";
import { ReplicaReader } from "./replica-reader.ts";
import { RestoreProgress } from "./restore-progress.ts";
import { type RestoreTarget, restoreTargetText } from "./restore-target.ts";

interface ReplicaSourcePorts {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Creates a file that the system removes when it is closed. */
  openTemporary(): FileHandle;
}

const reportIntervalMs = 10_000;
/** Offset of the header bytes that mark WAL mode. Litestream sets them, although a restored file needs no WAL. */
const journalAt = 18;
const rollbackJournal = Uint8Array.of(1, 1);

/** The backup replica that `-restore-from` names. */
export class ReplicaSource implements RestoreSource {
  readonly flag = "restore-from";
  readonly name: string;
  /** There is no timeout, because restoring a large database can take hours. */
  readonly timeout = null;
  readonly continuesOnFailure = false;
  /** The state that was downloaded last. */
  txid = 0;
  origin: Origin | null = null;
  /** The point that `-restore-at` names, or null. */
  readonly point: string | null;
  readonly #place: ReplicaPlace;
  readonly #target: RestoreTarget;
  readonly #ports: ReplicaSourcePorts;

  constructor(place: ReplicaPlace, target: RestoreTarget, ports: ReplicaSourcePorts) {
    this.name = place.name;
    this.#place = place;
    this.#target = target;
    this.point = restoreTargetText(target);
    this.#ports = ports;
  }

  async download({ identity, check, received, say }: Receiver, signal: AbortSignal): Promise<Outcome<CheckedFile>> {
    const { clock } = this.#ports;
    const reader = new ReplicaReader(this.#place, identity, await createHasher(), this.#ports, signal);
    const progress = new RestoreProgress(clock, reportIntervalMs, say);
    say(`downloading ${this.name}`);
    const { clusterId, inheritedTxid } = await new BackupReplica(this.#place).owner(signal);
    this.origin = { type: "replica", clusterId, hasPredecessor: inheritedTxid > 0 };
    const file = this.#ports.openTemporary();
    const restored = await reader
      .restore(this.#target, file, {
        planned: (plan) => progress.planned(plan),
        received: (bytes) => {
          received(bytes);
          progress.received(bytes);
        },
      })
      .catch((error: unknown) => {
        file.close();
        throw error;
      });
    if (!restored.ok) {
      file.close();
      return restored;
    }
    const { last, timeMs, warning } = restored.value;
    if (warning !== undefined) say(warning);
    this.txid = last;
    file.writeAt(rollbackJournal, journalAt);
    say(`downloaded the state ${txidText(last)} of ${new Date(timeMs).toISOString()}`);
    return check(fileStream(file, signal));
  }
}
