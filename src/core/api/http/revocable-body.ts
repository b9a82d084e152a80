import { mayBeRevoked, type Permission } from "../../auth/mod.ts";
import type { RouteContext } from "./context.ts";

/** Stops a streamed response when the caller's token is revoked, loses the permission or gets other rules. It then ends with `lastText`, or breaks off if there is none. */
export function untilRevoked(
  body: ReadableStream<Uint8Array>,
  { caller: { authorization }, config, parameters }: Pick<RouteContext, "caller" | "config" | "parameters">,
  permission: Permission,
  lastText?: string,
): ReadableStream<Uint8Array> {
  if (!mayBeRevoked(authorization)) return body;
  const reader = body.getReader();
  let state: "unread" | "watched" | "stopped" = "unread";
  const cancel = (): Promise<void> => {
    state = "stopped";
    return reader.cancel().catch(() => undefined);
  };
  // The watch begins with the first read, because a body that is never read may never be cancelled either.
  const watch = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    state = "watched";
    const end = (): void => {
      if (state === "stopped") return;
      void cancel();
      if (lastText === undefined) controller.error(new Error("the token is no longer valid"));
      else {
        controller.enqueue(new TextEncoder().encode(lastText));
        controller.close();
      }
    };
    const { tableRules } = parameters.requestOptions.query.options.target;
    const unwatch = config.revocations.watch(authorization, end, { permission, tableRules });
    reader.closed.then(unwatch, unwatch);
  };
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    if (state === "unread") watch(controller);
    const read = await reader.read();
    if (state !== "stopped") return read.done ? controller.close() : controller.enqueue(read.value);
  };
  return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
}
