import type { VNode } from "preact";
import { type Choices, columnTypes, fieldSql, type Plan, type Reading } from "../../core/tabular/reading/mod.ts";
import { lineOf } from "../parts/wording.ts";
import type { Table } from "../sql/table.ts";
import { Select } from "./import-choices.tsx";
import { storedColumns } from "./import-plan.ts";

interface Props {
  /** The file with all its columns, under their own names. */
  readonly whole: Reading;
  readonly plan: Plan | null;
  readonly types: Choices["types"];
  readonly targets: readonly (string | null)[];
  /** The table that gets the rows, if it exists. */
  readonly table: Table | undefined;
  readonly choose: (choices: Choices) => void;
}

/** The controls that rename a column or map it to one of a table, choose its type, or leave it out. */
function ColumnHead({ whole, types, targets, table, choose, at }: Props & { readonly at: number }): VNode {
  const { name = "", type } = whole.columns[at] ?? {};
  const target = targets[at] ?? null;
  const setTarget = (chosen: string | null): void => choose({ columns: targets.with(at, chosen) });
  const names = table && storedColumns(table).map((column) => column.name);
  const options = names && [...(target === null || names.includes(target) ? [] : [target]), ...names];
  return (
    <>
      <label class="check">
        <input
          type="checkbox"
          aria-label={`Import ${name}`}
          checked={target !== null}
          onChange={() => setTarget(target === null ? name : null)}
        />
        {name}
      </label>
      {target !== null && options && (
        <Select
          label={`Column for ${name}`}
          isLabelHidden
          options={options}
          names={options.map((option) => (names.includes(option) ? `→ ${option}` : "Choose…"))}
          value={target}
          set={setTarget}
        />
      )}
      {target !== null && !options && (
        <input
          aria-label={`Name of ${name}`}
          spellcheck={false}
          defaultValue={target}
          onChange={({ currentTarget }) => setTarget(currentTarget.value.trim() || name)}
        />
      )}
      {target !== null && !whole.used.isLossless && (
        <Select
          label={`Type of ${name}`}
          isLabelHidden
          options={[undefined, ...columnTypes]}
          names={[
            table ? "as declared" : `automatic (${type?.toLowerCase()})`,
            ...columnTypes.map((own) => own.toLowerCase()),
          ]}
          value={types?.[at]}
          set={(own) => choose({ types: targets.map((_, other) => (other === at ? own : types?.[other])) })}
        />
      )}
    </>
  );
}

/** The first rows as they will be stored, below the controls of each column. */
export function Preview(props: Props): VNode {
  const { whole, plan, targets } = props;
  const planned = plan?.columns.map((column) => ({ ...column, absentSql: column.absentSql && "DEFAULT" }));
  const columns = whole.columns.map((own) => planned?.find(({ place }) => place === own.place) ?? own);
  const look = (at: number): string => (targets[at] === null ? "deleted" : "");
  return (
    <div class="preview">
      <table class="list">
        <thead>
          <tr>
            {whole.columns.map(({ name }, at) => (
              <th key={name}>
                <ColumnHead {...props} at={at} />
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {whole.firstRows.map(({ number, fields }) => (
            <tr key={number}>
              {columns.map((column, at) => {
                const sql = fieldSql(fields[column.place], column, whole.mark);
                return (
                  <td key={at} class={look(at)}>
                    {sql === "NULL" || sql === "DEFAULT" ? (
                      <span class="absent">{sql}</span>
                    ) : (
                      lineOf(sql.startsWith("'") ? sql.slice(1, -1).replaceAll("''", "'") : sql, 40)
                    )}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
