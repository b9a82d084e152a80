import { createServer, type Server } from "node:http";
import { onTestFinished } from "vitest";

interface Item {
  readonly index: number;
  readonly events: readonly { readonly after?: { readonly id: number } }[];
}

/** A receiver for `-cdc-config` whose responses the test controls. */
export class WebhookReceiver {
  /** Every item that was received, confirmed or not. */
  readonly items: Item[] = [];
  /** Returns the status, and the delay of the response, or null to send no response. */
  answer: () => { readonly status: number; readonly delayMs: number } | null = () => ({ status: 200, delayMs: 0 });
  readonly #server: Server;

  private constructor() {
    this.#server = createServer(async (request, response) => {
      const chunks: Buffer[] = [];
      for await (const chunk of request) chunks.push(chunk);
      this.items.push(...JSON.parse(Buffer.concat(chunks).toString()).payload);
      const answer = this.answer();
      if (answer !== null) setTimeout(() => response.writeHead(answer.status).end(), answer.delayMs);
    });
  }

  /** Listens until the end of the test. */
  static async start(): Promise<WebhookReceiver> {
    const receiver = new WebhookReceiver();
    const server = receiver.#server;
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => {
      server.closeAllConnections();
      server.close();
    });
    return receiver;
  }

  get url(): string {
    const address = this.#server.address();
    return `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}/`;
  }

  /** IDs of the inserted rows, after dropping items whose index was already received. */
  get inserted(): readonly number[] {
    let highest = 0;
    const ids: number[] = [];
    for (const { index, events } of this.items) {
      if (index <= highest) continue;
      highest = index;
      ids.push(...events.flatMap(({ after }) => after?.id ?? []));
    }
    return ids;
  }
}
