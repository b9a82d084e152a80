/** tabular/excel: the cells of Excel files; loaded only for such a file. */
export type { Allowance } from "./archive.ts";
export { type Page, readExcel } from "./workbook.ts";
