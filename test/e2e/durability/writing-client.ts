/** A client that writes without pause and records what the server has acknowledged. */

/** One request with `rows` rows (client, seq), written all or not at all. */
export interface Write {
  readonly seq: number;
  readonly rows: number;
}

export class WritingClient {
  readonly client: number;
  /** Successful writes. They must be there for ever. */
  readonly acknowledged: Write[] = [];
  /** Writes without a response, which may or may not have been applied. */
  readonly unknown: Write[] = [];
  /** Responses that are neither a success nor a broken connection. */
  readonly refused: string[] = [];
  #seq: number;

  constructor(client: number, firstSeq: number) {
    this.client = client;
    this.#seq = firstSeq;
  }

  /** Writes until the server is dead. */
  async run(url: string): Promise<void> {
    for (;;) {
      const seq = this.#seq++;
      const rows = seq % 3 === 0 ? 3 : 1;
      const write = { seq, rows };
      // Some rows are larger than a page, so that entries and segments have different sizes.
      const payload = seq % 10 === 0 ? "hex(randomblob(20000))" : "'small'";
      const sql = `INSERT INTO crash(client, seq, payload) VALUES(${this.client}, ${seq}, ${payload})`;
      const body = JSON.stringify(Array.from({ length: rows }, () => sql));
      this.unknown.push(write);
      let text: string;
      try {
        const response = await fetch(`${url}/db/execute?transaction`, {
          method: "POST",
          headers: { "content-type": "application/json" },
          body,
        });
        text = await response.text();
      } catch {
        return;
      }
      this.unknown.pop();
      if (text.includes(`"error"`) || !text.includes(`"rows_affected":1`)) this.refused.push(text);
      else this.acknowledged.push(write);
    }
  }
}
