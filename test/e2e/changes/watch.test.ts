import { describe, expect, test } from "vitest";
import { post, startNode } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";

/** Reads a stream of events until the text is there. */
class EventText {
  text = "";
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;

  constructor(response: Response) {
    if (response.body === null) throw new Error("a stream has a body");
    this.#reader = response.body.getReader();
  }

  async until(part: string): Promise<void> {
    while (!this.text.includes(part)) {
      const { value, done } = await this.#reader.read();
      if (done) throw new Error(`the stream ended after ${this.text}`);
      this.text += new TextDecoder().decode(value);
    }
  }

  /** Resolves once the node has closed the stream. */
  async end(): Promise<void> {
    while (!(await this.#reader.read()).done);
  }
}

describe.each(runtimesFor("node"))("/db/watch on %s", (runtime) => {
  test("/db/watch streams a query's new result, and sends an end event when the node stops", async () => {
    const node = await startNode(runtime);
    await post(node.url, "/db/execute", ["CREATE TABLE foo(name TEXT)"]);
    const response = await fetch(`${node.url}/db/watch?q=SELECT+name+FROM+foo`);
    expect(response.headers.get("content-type")).toBe("text/event-stream; charset=utf-8");
    const events = new EventText(response);
    await events.until('"result":{"columns":["name"],"types":["text"]}');
    await post(node.url, "/db/execute", ["INSERT INTO foo VALUES('fiona')"]);
    await events.until('"values":[["fiona"]]');
    const stopped = node.end("SIGTERM");
    await events.until('event: end\ndata: {"reason":"stopping"}\n\n');
    await events.end();
    await stopped;
  });
});
