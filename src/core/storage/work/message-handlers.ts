import { present } from "../../base/mod.ts";

/** One handler per message type. A handler returns a promise if its work continues asynchronously. */
export type MessageHandlers<Message extends { readonly type: string }> = {
  readonly [Type in Message["type"]]: (message: Extract<Message, { readonly type: Type }>) => unknown;
};

export function handleMessage<Message extends { readonly type: string }>(
  handlers: MessageHandlers<Message>,
  message: Message,
): unknown {
  const type: Message["type"] = message.type;
  const handle = present(handlers[type], "a message has a known type") as (message: Message) => unknown;
  return handle(message);
}
