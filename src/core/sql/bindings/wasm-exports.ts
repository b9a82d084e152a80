/** The WASM exports that this module calls, by their C names. A C pointer, int or double is a number, and an `i64` is a bigint. */
export interface WasmExports {
  readonly __indirect_function_table: WebAssembly.Table;
  __wasm_call_ctors(): void;
  /** Sets C's stack pointer. */
  _emscripten_stack_restore(pointer: number): void;
  emscripten_stack_get_current(): number;
  sqlite3_aggregate_context(context: number, bytes: number): number;
  sqlite3_bind_blob(statement: number, index: number, bytes: number, length: number, destructor: number): number;
  sqlite3_bind_double(statement: number, index: number, value: number): number;
  sqlite3_bind_int(statement: number, index: number, value: number): number;
  sqlite3_bind_int64(statement: number, index: number, value: bigint): number;
  sqlite3_bind_null(statement: number, index: number): number;
  sqlite3_bind_parameter_count(statement: number): number;
  sqlite3_bind_parameter_name(statement: number, index: number): number;
  sqlite3_bind_text(statement: number, index: number, text: number, length: number, destructor: number): number;
  sqlite3_clear_bindings(statement: number): number;
  sqlite3_close_v2(database: number): number;
  sqlite3_collation_needed(database: number, argument: number, callback: number): number;
  sqlite3_column_blob(statement: number, column: number): number;
  sqlite3_column_bytes(statement: number, column: number): number;
  sqlite3_column_count(statement: number): number;
  sqlite3_column_decltype(statement: number, column: number): number;
  sqlite3_column_double(statement: number, column: number): number;
  sqlite3_column_int64(statement: number, column: number): bigint;
  sqlite3_column_name(statement: number, column: number): number;
  sqlite3_column_table_name(statement: number, column: number): number;
  sqlite3_column_text(statement: number, column: number): number;
  sqlite3_column_type(statement: number, column: number): number;
  sqlite3_compileoption_get(index: number): number;
  sqlite3_create_collation_v2(
    database: number,
    name: number,
    encoding: number,
    argument: number,
    compare: number,
    destroy: number,
  ): number;
  sqlite3_create_function_v2(
    database: number,
    name: number,
    parameters: number,
    flags: number,
    argument: number,
    call: number,
    step: number,
    final: number,
    destroy: number,
  ): number;
  sqlite3_create_module(database: number, name: number, module: number, argument: number): number;
  sqlite3_create_window_function(
    database: number,
    name: number,
    parameters: number,
    flags: number,
    argument: number,
    step: number,
    final: number,
    value: number,
    inverse: number,
    destroy: number,
  ): number;
  sqlite3_db_name(database: number, index: number): number;
  sqlite3_db_status(database: number, what: number, current: number, highest: number, reset: number): number;
  sqlite3_declare_vtab(database: number, sql: number): number;
  sqlite3_drop_modules(database: number, keep: number): number;
  sqlite3_errmsg(database: number): number;
  /** Returns -1 if the last error has no position in the SQL. */
  sqlite3_error_offset(database: number): number;
  sqlite3_errstr(code: number): number;
  sqlite3_extended_result_codes(database: number, on: number): number;
  sqlite3_finalize(statement: number): number;
  sqlite3_free(pointer: number): void;
  sqlite3_get_auxdata(context: number, argument: number): number;
  sqlite3_get_autocommit(database: number): number;
  sqlite3_last_insert_rowid(database: number): bigint;
  sqlite3_libversion(): number;
  sqlite3_limit(database: number, id: number, value: number): number;
  sqlite3_malloc(bytes: number): number;
  sqlite3_next_stmt(database: number, statement: number): number;
  sqlite3_open_v2(name: number, database: number, flags: number, vfs: number): number;
  sqlite3_prepare_v3(
    database: number,
    text: number,
    length: number,
    flags: number,
    statement: number,
    tail: number,
  ): number;
  sqlite3_preupdate_count(database: number): number;
  sqlite3_preupdate_depth(database: number): number;
  sqlite3_preupdate_hook(database: number, callback: number, argument: number): number;
  sqlite3_preupdate_new(database: number, column: number, value: number): number;
  sqlite3_preupdate_old(database: number, column: number, value: number): number;
  sqlite3_progress_handler(database: number, steps: number, handler: number, argument: number): void;
  /** With zeros, makes SQLite ask the VFS for a new seed. */
  sqlite3_randomness(length: number, into: number): void;
  sqlite3_reset(statement: number): number;
  sqlite3_result_blob(context: number, bytes: number, length: number, destructor: number): void;
  sqlite3_result_double(context: number, value: number): void;
  sqlite3_result_error(context: number, message: number, length: number): void;
  sqlite3_result_error_code(context: number, code: number): void;
  sqlite3_result_error_toobig(context: number): void;
  sqlite3_result_int(context: number, value: number): void;
  sqlite3_result_int64(context: number, value: bigint): void;
  sqlite3_result_text(context: number, text: number, length: number, destructor: number): void;
  sqlite3_rollback_hook(database: number, callback: number, argument: number): number;
  sqlite3_set_authorizer(database: number, callback: number, argument: number): number;
  sqlite3_set_auxdata(context: number, argument: number, data: number, destroy: number): void;
  sqlite3_set_last_insert_rowid(database: number, rowid: bigint): void;
  sqlite3_sql(statement: number): number;
  sqlite3_expanded_sql(statement: number): number;
  sqlite3_step(statement: number): number;
  sqlite3_stmt_busy(statement: number): number;
  sqlite3_stmt_isexplain(statement: number): number;
  sqlite3_stmt_readonly(statement: number): number;
  sqlite3_status(what: number, current: number, highest: number, reset: number): number;
  sqlite3_stmt_status(statement: number, what: number, reset: number): number;
  /** The last five are pointers for results, or 0. */
  sqlite3_table_column_metadata(
    database: number,
    databaseName: number,
    table: number,
    column: number,
    ...results: [number, number, number, number, number]
  ): number;
  /** Returns 0 if no statement or transaction uses the database. */
  sqlite3_txn_state(database: number, name: number): number;
  sqlite3_update_hook(database: number, callback: number, argument: number): number;
  sqlite3_user_data(context: number): number;
  sqlite3_value_blob(value: number): number;
  sqlite3_value_bytes(value: number): number;
  sqlite3_value_double(value: number): number;
  sqlite3_value_int64(value: number): bigint;
  sqlite3_value_numeric_type(value: number): number;
  sqlite3_value_text(value: number): number;
  sqlite3_value_type(value: number): number;
  sqlite3_vtab_collation(plan: number, constraint: number): number;
  sqlite3_vfs_register(vfs: number, makeDefault: number): number;
  /** `sqlite3_config` with two arguments. */
  sqlite3__wasm_config_ii(option: number, first: number, second: number): number;
  /** `sqlite3_db_config` for options that take and return an int. */
  sqlite3__wasm_db_config_ip(database: number, option: number, value: number, result: number): number;
  /** `sqlite3_db_config` for options that take a pointer and two ints. */
  sqlite3__wasm_db_config_pii(database: number, option: number, pointer: number, first: number, second: number): number;
  sqlite3__wasm_vtab_config(database: number, option: number, value: number): number;
}
