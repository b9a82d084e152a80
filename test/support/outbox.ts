/** The routes of a guest's outbox. */
import { expect } from "vitest";

interface Device {
  readonly url: string;
}

/** Returns the status and the body of the response to a request such as `GET /outbox`. */
export async function askOutbox(device: Device, request: string, body?: unknown) {
  const [method = "", path = ""] = request.split(" ");
  const text = typeof body === "string" || body === undefined ? body : JSON.stringify(body);
  const response = await fetch(`${device.url}${path}`, { method, body: text ?? null });
  return { status: response.status, text: await response.text() };
}

/** Returns the JSON of a response that must be a success. */
export async function outboxJson(device: Device, request: string, body?: unknown) {
  const { status, text } = await askOutbox(device, request, body);
  expect(status, text).toBe(200);
  return JSON.parse(text);
}

export const addWrite = async (device: Device, statements: unknown, query = ""): Promise<string> =>
  (await outboxJson(device, `POST /outbox${query}`, statements)).id;
export const outboxStatus = (device: Device) => outboxJson(device, "GET /outbox");
export const flushOutbox = (device: Device) => outboxJson(device, "POST /outbox/flush?timeout=50s");

export const outboxReports = (device: Device, problem: string): Promise<void> =>
  expect.poll(async () => (await outboxStatus(device)).problem, { timeout: 30_000 }).toContain(problem);
