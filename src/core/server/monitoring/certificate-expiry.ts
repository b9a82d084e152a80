/** Reports when the certificates in use expire. These are the ones that the node has loaded, which may differ from their files. */
import type { Registry } from "../../metrics/mod.ts";
import type { Clock, Logger, Process, ServerTls, Timers } from "../../ports/mod.ts";

const dayMs = 24 * 60 * 60 * 1000;
/** The alert in `deploy/alerts.yaml` has the same threshold. */
const warningMs = 14 * dayMs;

interface ExpiryPorts {
  readonly clock: Clock;
  readonly timers: Pick<Timers, "after">;
  readonly process: Pick<Process, "certificateExpiriesMs">;
}

type Flag = `${"http" | "node"}-${"cert" | "ca-cert"}`;

export class CertificateExpiry {
  readonly #ports: ExpiryPorts;
  readonly #log: Logger;
  /** In Unix time. */
  readonly #expiriesMs = new Map<Flag, number>();

  constructor(registry: Registry, ports: ExpiryPorts, log: Logger) {
    this.#ports = ports;
    this.#log = log;
    registry.gauge("quolite_certificate_expiry_seconds", "Expiry of a certificate in use, in Unix time, by flag", () =>
      this.#expiriesMs.size === 0
        ? null
        : Array.from(this.#expiriesMs, ([flag, ms]) => ({ labels: { flag }, value: ms / 1000 })),
    );
  }

  /** Records the certificates that a port uses from now on. */
  use(port: "http" | "node", { cert, authorities }: Pick<ServerTls, "cert" | "authorities">): void {
    const { process: system } = this.#ports;
    // A chain needs all of its certificates, whereas a bundle of CAs often keeps an old one beside its successor.
    this.#set(`${port}-cert`, Math.min(...system.certificateExpiriesMs(cert)));
    this.#set(`${port}-ca-cert`, Math.max(...system.certificateExpiriesMs(authorities ?? "")));
  }

  /** `expiryMs` is infinite if there is no certificate. */
  #set(flag: Flag, expiryMs: number): void {
    if (!Number.isFinite(expiryMs) || this.#expiriesMs.get(flag) === expiryMs) return;
    if (this.#expiriesMs.size === 0) this.#checkDaily();
    this.#expiriesMs.set(flag, expiryMs);
    this.#check(flag, expiryMs);
  }

  #checkDaily(): void {
    this.#ports.timers.after(dayMs, () => {
      for (const [flag, expiryMs] of this.#expiriesMs) this.#check(flag, expiryMs);
      this.#checkDaily();
    });
  }

  #check(flag: Flag, expiryMs: number): void {
    const leftMs = expiryMs - this.#ports.clock.nowMs();
    if (leftMs >= warningMs) return;
    const when = `${leftMs > 0 ? "expires" : "expired"} at ${new Date(expiryMs).toISOString().replace(".000", "")}`;
    const cure = flag.endsWith("ca-cert")
      ? "replace the file and restart the node"
      : "replace the file, which needs no restart";
    this.#log.log("tls", `warning: the certificate of -${flag} ${when}; ${cure}`);
  }
}
