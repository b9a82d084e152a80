/**
 * Heartbeats in HTTP responses, by which quolite's client tells a slow statement from a connection that a NAT has forgotten.
 *
 * A client asks for them with its `Accept` header, which browsers always allow. A response that pauses then gets
 * a carriage return every second, a byte that occurs nowhere else in a node's JSON. If not even its status is known after five seconds,
 * it is late: it begins with status 200 and `lateHeader`, and the first line of its body is the JSON of its real status and headers.
 * The response to `probePath` is always late, so that a client can find out whether heartbeats reach it.
 */
export const heartbeats = {
  accept: "application/vnd.quolite.heartbeats, */*",
  byte: 0x0d,
  lateHeader: "X-Quolite-Late",
  probePath: "/v3",
} as const;
