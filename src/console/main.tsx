/** The console: the program of the page that a node serves at `/console/`. */
import { signal } from "@preact/signals";
import { render, type VNode } from "preact";
import { loadSession, session } from "./client/session.ts";
import { Frame } from "./frame/frame.tsx";
import { Login } from "./frame/login.tsx";
import { Fault } from "./parts/controls.tsx";
import { messageOf } from "./parts/wording.ts";

const fault = signal<string | null>(null);

function Page(): VNode {
  const current = session.value;
  if (current === null) return <Fault text={fault.value} />;
  return current.login === "needed" ? <Login session={current} /> : <Frame />;
}

loadSession().catch((error) => {
  fault.value = `${messageOf(error)} Reload the page to try again.`;
});
render(<Page />, document.body);
