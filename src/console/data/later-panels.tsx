/** Stand-ins for the panels that the first table doesn't need. They show nothing until the later parts have arrived. */
import type { ComponentProps, VNode } from "preact";
import { later } from "../frame/later.ts";

type Parts = NonNullable<ReturnType<typeof later>>;

export function RowPanel(props: ComponentProps<Parts["RowPanel"]>): VNode | null {
  const parts = later();
  return parts && <parts.RowPanel {...props} />;
}

export function Structure(props: ComponentProps<Parts["Structure"]>): VNode | null {
  const parts = later();
  return parts && <parts.Structure {...props} />;
}

export function ChangeValues(props: ComponentProps<Parts["ChangeValues"]>): VNode | null {
  const parts = later();
  return parts && <parts.ChangeValues {...props} />;
}
