import type { RequestId } from "../../base/mod.ts";
import type { Logger } from "../../ports/mod.ts";
import { type RequestTable, UploadTask } from "../../requests/local/mod.ts";
import type { FromBackground, MessageHandlers, ToBackground } from "../../storage/work/mod.ts";

/** Returns handlers for the background thread's upload messages, which may arrive after their upload has ended. */
export function uploadHandlers(requests: RequestTable, log: Logger, toBackground: (message: ToBackground) => void) {
  const upload = (id: RequestId): UploadTask | null => {
    const task = requests.get(id);
    return task instanceof UploadTask ? task : null;
  };
  return {
    "upload-credit": (message) => upload(message.id)?.receive(message),
    "upload-refused": (message) => upload(message.id)?.receive(message),
    "upload-checked": (message) => {
      if (message.warning !== null) log.log("store", `a database file to load: ${message.warning}`);
      const task = upload(message.id);
      if (task === null) toBackground({ type: "image-drop", file: message.image.file });
      else task.receive(message);
    },
  } satisfies Partial<MessageHandlers<FromBackground>>;
}
