/** The parts of the console that the first table doesn't need. They come as one file. */

export { ActivityView } from "../activity/activity-view.tsx";
export { StallBanner } from "../activity/stall-banner.tsx";
export { ChangeValues } from "../changes/change-values.tsx";
export { ChangesView } from "../changes/changes-view.tsx";
export { ClusterView } from "../cluster/cluster-view.tsx";
export { RejectionsView } from "../cluster/rejections-view.tsx";
export { TokensView } from "../cluster/tokens-view.tsx";
export { RowPanel } from "../data/row-panel.tsx";
export { save } from "../data/save.ts";
export { SaveBar } from "../data/save-bar.tsx";
export { Structure } from "../data/structure.tsx";
export { takeFile } from "../files/chosen-file.ts";
export { exportQuery } from "../files/export.ts";
export { ExportNote } from "../files/export-note.tsx";
export { ImportDialog } from "../files/import-dialog.tsx";
export { QueryView } from "../query/query-view.tsx";
export { ShopNote } from "./shop-note.tsx";
export { Welcome } from "./welcome.tsx";
