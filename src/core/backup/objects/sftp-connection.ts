import { type Sftp, type SftpLogin, type SftpSession, unlessAborted } from "../../ports/mod.ts";
import { withRetries } from "./exchange.ts";
import type { StorePorts } from "./object-store.ts";

/** One SSH connection shared by all requests. It is opened on demand, and reopened after it closes. */
export class SftpConnection {
  readonly #ports: StorePorts;
  readonly #sftp: Sftp;
  readonly #login: () => Promise<SftpLogin>;
  #session: SftpSession | null = null;
  #connecting: Promise<SftpSession> | null = null;

  constructor(ports: StorePorts, sftp: Sftp, login: () => Promise<SftpLogin>) {
    this.#ports = ports;
    this.#sftp = sftp;
    this.#login = login;
  }

  /** Retries an action after connection failures. Rejects as soon as the signal aborts. */
  run<T>(signal: AbortSignal, action: (session: SftpSession) => Promise<T>): Promise<T> {
    return withRetries(this.#ports, signal, () =>
      unlessAborted(
        signal,
        this.#current().then((session) => action(session)),
      ),
    );
  }

  #current(): Promise<SftpSession> {
    if (this.#session?.isOpen === true) return Promise.resolve(this.#session);
    this.#connecting ??= this.#connect().finally(() => {
      this.#connecting = null;
    });
    return this.#connecting;
  }

  async #connect(): Promise<SftpSession> {
    this.#session = await this.#sftp.connect(await this.#login());
    return this.#session;
  }
}
