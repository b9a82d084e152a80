/**
 * Derives the subjects under which the receipts of an automatic key are filed.
 *
 * An automatic key belongs to no user, so whoever knows it can use up its numbers, and thereby make its client's writes fail. Guests receive
 * the log, so a receipt's ID must not reveal the key, and no other key may lead to the same ID. The subject is therefore a cryptographic
 * hash of the key's slot and of the try of a lease's grant, which a sender can choose freely too.
 *
 * Stored receipts may have the *plain* subject, which is the slot's first digits, and a leader of 0.8.0 writes it until it has heard from
 * all members. A leader therefore looks for both, so a retry finds its receipt whichever leader has written it. The hash also covers
 * the digits that a plain subject doesn't show, because a client keeps its slots through an upgrade.
 */
import { hashOfSecret } from "../../auth/mod.ts";
import { type AutomaticKey, slotOf } from "../../base/protocol/mod.ts";
import { subjectOfKey } from "../../storage/log/mod.ts";

export interface KeySubjects {
  readonly hashed: bigint;
  readonly plain: bigint;
}

const cachedMax = 4096;

/** Clients reuse their slots, so most writes need no hash. */
export class SubjectCache {
  readonly #byName = new Map<string, KeySubjects>();

  /** The calculation is part of the data format. */
  subjectsOf({ text, random, tries }: AutomaticKey): KeySubjects {
    const slot = slotOf(text.slice("0:".length));
    const name = tries === 0n ? slot : `${slot} ${tries}`;
    const cached = this.#byName.get(name);
    if (cached !== undefined) return cached;
    const subjects = { hashed: subjectOfKey(hashOfSecret(name).slice(0, 16), 0n), plain: subjectOfKey(random, tries) };
    if (this.#byName.size >= cachedMax) this.#byName.clear();
    this.#byName.set(name, subjects);
    return subjects;
  }
}
