import type { Heap } from "../sql/sqlite/mod.ts";
import { buildOf, newString } from "./build.ts";
import type { Guards } from "./guards.ts";
import { printed } from "./printf.ts";
import type { CalledFromC } from "./typed-functions.ts";

const [ok, noMemory, misuse] = [0, 7, 21];
/** Redefining these would corrupt indexes for nodes that lack the extension. */
const builtInCollations: ReadonlySet<string> = new Set(["BINARY", "NOCASE", "RTRIM"]);
const constraintSupport = 1;
/** `SQLITE_TRANSIENT`. */
const transient = -1;
/** `SQLITE_UTF8`. */
const utf8 = 1;

/**
 * Functions that would change quolite's connection settings or open other connections. They return an error to extensions, as do all
 * functions that the build lacks.
 */
export const refusedFunctions: ReadonlySet<string> = new Set(
  (
    "auto_extension busy_handler busy_timeout cancel_auto_extension close_v2 collation_needed commit_hook db_config " +
    "deserialize drop_modules extended_result_codes file_control limit open open_v2 preupdate_hook progress_handler " +
    "reset_auto_extension rollback_hook serialize set_authorizer trace_v2 update_hook vfs_register vfs_unregister"
  )
    .split(" ")
    .map((name) => `sqlite3_${name}`),
);

/**
 * On a connection for inline statements, returns the stub that replaces an extension's function, and otherwise null. Such a connection gets
 * no modules or collations either, so statements that need them fail to prepare there.
 */
type Refusal = () => number | null;

/** Returns the functions that extensions call and that the build lacks, or that must not be called directly. */
export function apiFunctions(heap: Heap, guards: Guards, refusal: Refusal): Readonly<Record<string, CalledFromC>> {
  const build = buildOf(heap);
  const print = (format: number, given: number): number => newString(heap, printed(heap, format, given));
  const printInto = (size: number, into: number, format: number, given: number): number => {
    if (size <= 0) return into;
    const bytes = printed(heap, format, given).subarray(0, size - 1);
    heap.bytes.set(bytes, into);
    heap.bytes[into + bytes.length] = 0;
    return into;
  };

  const createFunction = (
    database: number,
    name: number,
    parameters: number,
    flags: number,
    data: number,
    call: number,
    step: number,
    final: number,
    destroy = 0,
  ): number => {
    const refusing = refusal();
    if (refusing !== null)
      return build.sqlite3_create_function_v2(database, name, parameters, flags, 0, refusing, 0, 0, 0);
    const guarded = [guards.ofContext(call, "vpip"), guards.ofContext(step, "vpip"), guards.ofContext(final, "vp")];
    const [callAt = 0, stepAt = 0, finalAt = 0] = guarded;
    const destroyAt = guards.ofDestructor(destroy);
    return build.sqlite3_create_function_v2(
      database,
      name,
      parameters,
      flags,
      data,
      callAt,
      stepAt,
      finalAt,
      destroyAt,
    );
  };
  const createModule = (database: number, name: number, module: number, data: number, destroy = 0): number => {
    if (refusal() !== null) return ok;
    const guarded = guards.ofModule(module, heap.string(name));
    return guarded === 0
      ? noMemory
      : build.sqlite3_create_module_v2(database, name, guarded, data, guards.ofDestructor(destroy));
  };
  const createCollation = (
    database: number,
    name: number,
    encoding: number,
    data: number,
    compare: number,
    destroy = 0,
  ): number => {
    if (builtInCollations.has(heap.string(name).toUpperCase())) return misuse;
    if (refusal() !== null) return ok;
    const [compareAt, destroyAt] = [guards.ofCollation(compare), guards.ofDestructor(destroy)];
    return build.sqlite3_create_collation_v2(database, name, encoding, data, compareAt, destroyAt);
  };

  return {
    sqlite3_create_function: createFunction,
    sqlite3_create_function_v2: createFunction,
    sqlite3_create_window_function: (
      database: number,
      name: number,
      parameters: number,
      flags: number,
      data: number,
      step: number,
      final: number,
      value: number,
      inverse: number,
      destroy: number,
    ) => {
      if (refusal() !== null) return createFunction(database, name, parameters, flags, 0, 0, 0, 0);
      return build.sqlite3_create_window_function(
        database,
        name,
        parameters,
        flags,
        data,
        guards.ofContext(step, "vpip"),
        guards.ofContext(final, "vp"),
        guards.ofContext(value, "vp"),
        guards.ofContext(inverse, "vpip"),
        guards.ofDestructor(destroy),
      );
    },
    sqlite3_create_module: createModule,
    sqlite3_create_module_v2: createModule,
    sqlite3_create_collation: createCollation,
    sqlite3_create_collation_v2: createCollation,

    sqlite3_mprintf: print,
    sqlite3_vmprintf: print,
    sqlite3_snprintf: printInto,
    sqlite3_vsnprintf: printInto,
    sqlite3_log: () => undefined,

    sqlite3_result_value: (context: number, value: number) => {
      const length = (): number => build.sqlite3_value_bytes(value);
      switch (build.sqlite3_value_type(value)) {
        case 1:
          build.sqlite3_result_int64(context, build.sqlite3_value_int64(value));
          break;
        case 2:
          build.sqlite3_result_double(context, build.sqlite3_value_double(value));
          break;
        case 3:
          build.sqlite3_result_text(context, build.sqlite3_value_blob(value), length(), transient);
          break;
        case 4: {
          const start = build.sqlite3_value_blob(value);
          if (start === 0) build.sqlite3_result_zeroblob(context, 0);
          else build.sqlite3_result_blob(context, start, length(), transient);
          break;
        }
        default:
          build.sqlite3_result_null(context);
      }
      const subtype = build.sqlite3_value_subtype(value);
      if (subtype !== 0) build.sqlite3_result_subtype(context, subtype);
    },
    sqlite3_bind_value: (statement: number, index: number, value: number) => {
      const length = (): number => build.sqlite3_value_bytes(value);
      switch (build.sqlite3_value_type(value)) {
        case 1:
          return build.sqlite3_bind_int64(statement, index, build.sqlite3_value_int64(value));
        case 2:
          return build.sqlite3_bind_double(statement, index, build.sqlite3_value_double(value));
        case 3:
          return build.sqlite3_bind_text(statement, index, build.sqlite3_value_blob(value), length(), transient);
        case 4: {
          const start = build.sqlite3_value_blob(value);
          return start === 0
            ? build.sqlite3_bind_zeroblob(statement, index, 0)
            : build.sqlite3_bind_blob(statement, index, start, length(), transient);
        }
        default:
          return build.sqlite3_bind_null(statement, index);
      }
    },
    sqlite3_result_text64: (context: number, start: number, length: bigint, destroy: number) =>
      build.sqlite3_result_text(context, start, Number(length), destroy),
    sqlite3_result_blob64: (context: number, start: number, length: bigint, destroy: number) =>
      build.sqlite3_result_blob(context, start, Number(length), destroy),
    sqlite3_bind_text64: (statement: number, index: number, start: number, length: bigint, destroy: number) =>
      build.sqlite3_bind_text(statement, index, start, Number(length), destroy),
    sqlite3_bind_blob64: (statement: number, index: number, start: number, length: bigint, destroy: number) =>
      build.sqlite3_bind_blob(statement, index, start, Number(length), destroy),
    sqlite3_bind_zeroblob64: (statement: number, index: number, length: bigint) =>
      build.sqlite3_bind_zeroblob(statement, index, Number(length)),
    sqlite3_value_encoding: () => utf8,

    // There is only one thread, so mutexes do nothing.
    sqlite3_mutex_alloc: () => 8,
    sqlite3_mutex_free: () => undefined,
    sqlite3_mutex_enter: () => undefined,
    sqlite3_mutex_leave: () => undefined,
    sqlite3_mutex_try: () => ok,
    sqlite3_db_mutex: () => 0,
    sqlite3_threadsafe: () => 0,
    sqlite3_sleep: () => 0,

    sqlite3_vtab_config: (database: number, option: number, given: number) =>
      build.sqlite3__wasm_vtab_config(database, option, option === constraintSupport ? heap.word(given) : 0),
    sqlite3_prepare: (database: number, sql: number, length: number, statement: number, tail: number) =>
      build.sqlite3_prepare_v2(database, sql, length, statement, tail),
    sqlite3_memory_used: () => 0n,
    sqlite3_memory_highwater: () => 0n,
    sqlite3_filename_database: (name: number) => name,
  };
}
