/**
 * Creates a database with the contents that another one had at some time, from the continuous backup.
 *
 * The source is the database that has the given name now, and it is found in the backup by its identity. The result reaches the leader as
 * a load, each piece of which checks that this source still exists. So a tenant that was dropped or erased never comes back, nor does an
 * earlier owner of the name, and the new database appears whole or not at all.
 */
import type { PastDatabase, PastFailure } from "../../backup/log/mod.ts";
import type { ReplicaPlace } from "../../backup/objects/mod.ts";
import { type DatabaseIdentity, done, failed, friendlySize, type Outcome } from "../../base/mod.ts";
import { SerialQueue } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { Config } from "../../config/mod.ts";
import { lacksAbility } from "../../peers/wire/mod.ts";
import { delay, type RuntimePorts } from "../../ports/mod.ts";
import type { Forwarder } from "../../requests/forwarding/mod.ts";
import type { Caller, Refusal, Reply } from "../../service/mod.ts";
import { type DatabaseCommandReply, databaseExists, noSuchDatabase } from "../../sql/request/mod.ts";
import { refusal, type TextReply, unavailable } from "../../sql/results/mod.ts";
import { type DatabaseIdentities, nobody } from "./database-identities.ts";

const closedPollMs = 250;
const askMsMax = 5_000;

export interface PastCommand {
  readonly name: string;
  readonly from: string;
  /** A time or a TXID. */
  readonly at: string;
}

interface PastContext {
  readonly host: Pick<NodeHost, "cluster" | "network" | "space">;
  readonly config: Pick<Config, "dataDir" | "backupIdentityFiles">;
  readonly identities: Pick<DatabaseIdentities, "find">;
  readonly forwarder: Pick<Forwarder, "loadFile">;
  readonly closing: AbortSignal;
  /** Null without `-replicate`. */
  backupPlace(): ReplicaPlace | null;
}

export class PastDatabases {
  readonly #context: PastContext;
  readonly #ports: RuntimePorts;
  /** One runs at a time, because each takes the room of all databases. */
  readonly #turns = new SerialQueue();

  constructor(context: PastContext, ports: RuntimePorts) {
    this.#context = context;
    this.#ports = ports;
  }

  /** Resolves once the temporary files of all earlier calls are gone. They may hold tenants that have been dropped since. */
  ended(): Promise<void> {
    return this.#turns.run(async () => {});
  }

  async create(command: PastCommand, timeoutMs: number, caller: Caller): Promise<Reply> {
    const { config, host, backupPlace } = this.#context;
    const place = backupPlace();
    if (place === null)
      return refusal(
        "UNSUPPORTED",
        "at needs a continuous backup, and this node has none: start the nodes with -replicate",
      );
    const { parseRestoreTarget, withPastDatabase } = await import("../../backup/log/mod.ts");
    const target = parseRestoreTarget(command.at);
    if (!target.ok) return refusal("INVALID_REQUEST", `at: ${target.error}`);
    if (target.value.type === "time" && target.value.timeMs > this.#ports.clock.nowMs())
      return refusal("INVALID_REQUEST", `at: ${command.at} lies in the future, so check its time zone`);
    const source = await this.#sourceOf(command);
    if (!source.ok) return source.error;
    const identity = source.value;
    return this.#inTurn(caller, async (signal) => {
      const { roomBytes } = host.space;
      const files = { keyFiles: config.backupIdentityFiles, dir: config.dataDir, roomBytes };
      const request = { place, target: target.value, identity, signal, ...files };
      const load = (past: PastDatabase): Promise<Reply> => this.#load(past, command, identity, timeoutMs, caller);
      const reply = await withPastDatabase(request, this.#ports, load);
      return reply.ok ? reply.value : refusalOf(reply.error, command, files);
    });
  }

  /** Makes all checks that need no backup. The leader repeats them at the end. */
  async #sourceOf({ name, from }: PastCommand): Promise<Outcome<DatabaseIdentity, Refusal>> {
    const { host, identities } = this.#context;
    const [source, taken] = await Promise.all([identities.find(from), identities.find(name)]);
    const leader = host.cluster.leaderMember;
    if (source === undefined || taken === undefined || leader === null) return failed({ type: "no-leader" });
    if (source === nobody) return failed(noSuchDatabase(from));
    if (taken !== nobody) return failed(databaseExists(name));
    if (source === 0) {
      const reason = `a release before 0.2.0 has created ${from}, so the backup can't tell it from an earlier database of that name`;
      return failed(refusal("UNSUPPORTED", `${reason}: use quolite restore -d`));
    }
    if (host.cluster.role === "leader") return done(source);
    const known = await host.network.call(leader.address, "abilities", {}, { timeoutMs: askMsMax });
    if (known.type !== "answered") return failed({ type: "no-leader" });
    return known.value.names.includes("past-databases")
      ? done(source)
      : failed(refusal("UNSUPPORTED", lacksAbility(leader)));
  }

  /** The signal aborts when the client leaves or the node closes. */
  async #inTurn(caller: Caller, run: (signal: AbortSignal) => Promise<Reply>): Promise<Reply> {
    const over = new AbortController();
    const signal = AbortSignal.any([over.signal, this.#context.closing]);
    const watchCaller = async (): Promise<void> => {
      while (!signal.aborted && !caller.isClosed()) await delay(this.#ports.timers, closedPollMs, signal);
      over.abort(new Error("the client has left"));
    };
    void watchCaller();
    try {
      return await this.#turns.run(async () => (signal.aborted ? { type: "not-open" } : run(signal)));
    } finally {
      over.abort();
    }
  }

  async #load(
    { file, timeMs, warning }: PastDatabase,
    { name, from }: PastCommand,
    identity: DatabaseIdentity,
    timeoutMs: number,
    caller: Caller,
  ): Promise<Reply> {
    const call = { database: from, copy: { name, identity }, timeoutMs, redirect: false };
    const reply = await this.#context.forwarder.loadFile(call, file, caller);
    if (reply.type !== "done") return reply;
    const answer: DatabaseCommandReply = { needsSweep: false, past: { at: new Date(timeMs).toISOString(), warning } };
    return { type: "json", body: new TextEncoder().encode(JSON.stringify(answer)), failure: null };
  }
}

function refusalOf(
  failure: PastFailure,
  { from }: PastCommand,
  { keyFiles, roomBytes }: { readonly keyFiles: readonly string[]; readonly roomBytes: number },
): TextReply {
  const elsewhere = `run quolite restore -d ${from} on another machine, and load its file`;
  switch (failure.type) {
    case "no-state":
      return refusal("INVALID_REQUEST", `at: ${failure.reason}`);
    case "no-database": {
      const reason = `the backup's state of ${new Date(failure.timeMs).toISOString()} doesn't have the database that is now called ${from}`;
      return refusal("INVALID_REQUEST", `at: ${reason}, so choose a time after its creation`);
    }
    case "no-room": {
      const sizes = `${friendlySize(failure.neededBytes)} for all databases of that time, and this node has room for ${friendlySize(roomBytes)}`;
      return refusal(
        "UNSUPPORTED",
        `reading the backup takes ${sizes}: free some space, ask another node, or ${elsewhere}`,
      );
    }
    case "encrypted": {
      const advice = `the backup is encrypted: give this node -backup-identity, or ${elsewhere}`;
      return refusal("UNSUPPORTED", keyFiles.length === 0 ? advice : failure.reason);
    }
    case "unreadable":
      return unavailable(`failed to read the backup: ${failure.reason}`);
  }
}
