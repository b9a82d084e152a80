import type { VNode } from "preact";
import { Button } from "../parts/controls.tsx";
import { runningExport, stopExport } from "./export.ts";

/** Shows in every view that an export is under way, and lets the user stop it. */
export const ExportNote = (): VNode | null =>
  runningExport.value && (
    <p class="notice lasting late">
      Reading all rows…
      <Button label="Stop the export" onClick={stopExport}>
        Stop
      </Button>
    </p>
  );
