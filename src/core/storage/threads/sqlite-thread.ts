import type { WorkerHandle, Workers } from "../../ports/mod.ts";
import type { StartScripts } from "../work/mod.ts";

/** Receivers of a thread's messages and of its end. See `WorkerEvents`. */
interface ThreadEvents<Message> {
  message(message: Message): void;
  exit(error: string | null): void;
}

/**
 * Starts a thread that runs SQLite. User-defined JavaScript functions run in a companion thread, which starts on demand
 * (`StartScripts`) and ends together with it.
 */
export function startSqliteThread<Message extends { readonly type: string }>(
  workers: Workers,
  role: "engine" | "reader" | "background",
  data: unknown,
  events: ThreadEvents<Message>,
): WorkerHandle {
  let scripts: WorkerHandle | null = null;
  let isTerminated = false;
  const startScripts = ({ data }: StartScripts): void => {
    const ended = async () => (await import("../../sql/extensions/mod.ts")).endChannel(data.buffer);
    scripts?.terminate();
    scripts = workers.start("scripts", data, { message: () => undefined, exit: () => void ended() });
  };
  const thread = workers.start(role, data, {
    message(message) {
      if ((message as Message).type !== "start-scripts") events.message(message as Message);
      else if (!isTerminated) startScripts(message as StartScripts);
    },
    exit(error) {
      if (!isTerminated) scripts?.terminate();
      events.exit(error);
    },
  });
  return {
    post: (message, transfer) => thread.post(message, transfer),
    terminate() {
      isTerminated = true;
      thread.terminate();
      scripts?.terminate();
    },
  };
}
