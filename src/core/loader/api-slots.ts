/** A function of SQLite's C interface. */
interface ApiSlot {
  readonly name: string;
  /** See `TypedFunction`. Variable arguments are one pointer. */
  readonly types: string;
}

/**
 * The members of `sqlite3_api_routines` in their order (sqlite3ext.h of 3.53), each with its types and without its `sqlite3_`. Later
 * versions only append.
 */
const routines = `
  aggregate_context:ppi aggregate_count:ip bind_blob:ipipip bind_double:ipid bind_int:ipii bind_int64:ipij
  bind_null:ipi bind_parameter_count:ip bind_parameter_index:ipp bind_parameter_name:ppi bind_text:ipipip
  bind_text16:ipipip bind_value:ipip busy_handler:ippp busy_timeout:ipi changes:ip close:ip collation_needed:ippp
  collation_needed16:ippp column_blob:ppi column_bytes:ipi column_bytes16:ipi column_count:ip
  column_database_name:ppi column_database_name16:ppi column_decltype:ppi column_decltype16:ppi column_double:dpi
  column_int:ipi column_int64:jpi column_name:ppi column_name16:ppi column_origin_name:ppi column_origin_name16:ppi
  column_table_name:ppi column_table_name16:ppi column_text:ppi column_text16:ppi column_type:ipi column_value:ppi
  commit_hook:pppp complete:ip complete16:ip create_collation:ippipp create_collation16:ippipp
  create_function:ippiipppp create_function16:ippiipppp create_module:ipppp data_count:ip db_handle:pp
  declare_vtab:ipp enable_shared_cache:ii errcode:ip errmsg:pp errmsg16:pp exec:ippppp expired:ip finalize:ip
  free:vp free_table:vp get_autocommit:ip get_auxdata:ppi get_table:ipppppp global_recover:i interrupt:vp
  last_insert_rowid:jp libversion:p libversion_number:i malloc:pi mprintf:ppp open:ipp open16:ipp prepare:ippipp
  prepare16:ippipp profile:pppp progress_handler:vpipp realloc:ppi reset:ip result_blob:vppip result_double:vpd
  result_error:vppi result_error16:vppi result_int:vpi result_int64:vpj result_null:vp result_text:vppip
  result_text16:vppip result_text16be:vppip result_text16le:vppip result_value:vpp rollback_hook:pppp
  set_authorizer:ippp set_auxdata:vpipp snprintf:pippp step:ip table_column_metadata:ippppppppp thread_cleanup:v
  total_changes:ip trace:pppp transfer_bindings:ipp update_hook:pppp user_data:pp value_blob:pp value_bytes:ip
  value_bytes16:ip value_double:dp value_int:ip value_int64:jp value_numeric_type:ip value_text:pp value_text16:pp
  value_text16be:pp value_text16le:pp value_type:ip vmprintf:ppp overload_function:ippi prepare_v2:ippipp
  prepare16_v2:ippipp clear_bindings:ip create_module_v2:ippppp bind_zeroblob:ipii blob_bytes:ip blob_close:ip
  blob_open:ippppjip blob_read:ippii blob_write:ippii create_collation_v2:ippippp file_control:ippip
  memory_highwater:ji memory_used:j mutex_alloc:pi mutex_enter:vp mutex_free:vp mutex_leave:vp mutex_try:ip
  open_v2:ippip release_memory:ii result_error_nomem:vp result_error_toobig:vp sleep:ii soft_heap_limit:vi
  vfs_find:pp vfs_register:ipi vfs_unregister:ip threadsafe:i result_zeroblob:vpi result_error_code:vpi
  test_control:iip randomness:vip context_db_handle:pp extended_result_codes:ipi limit:ipii next_stmt:ppp sql:pp
  status:iippi backup_finish:ip backup_init:ppppp backup_pagecount:ip backup_remaining:ip backup_step:ipi
  compileoption_get:pi compileoption_used:ip create_function_v2:ippiippppp db_config:ipip db_mutex:pp
  db_status:ipippi extended_errcode:ip log:vipp soft_heap_limit64:jj sourceid:p stmt_status:ipii strnicmp:ippi
  unlock_notify:ippp wal_autocheckpoint:ipi wal_checkpoint:ipp wal_hook:pppp blob_reopen:ipj vtab_config:ipip
  vtab_on_conflict:ip close_v2:ip db_filename:ppp db_readonly:ipp db_release_memory:ip errstr:pi stmt_busy:ip
  stmt_readonly:ip stricmp:ipp uri_boolean:ippi uri_int64:jppj uri_parameter:ppp uri_vsnprintf:pippp
  wal_checkpoint_v2:ippipp auto_extension:ip bind_blob64:ipipjp bind_text64:ipipjpi cancel_auto_extension:ip
  load_extension:ipppp malloc64:pj msize:jp realloc64:ppj reset_auto_extension:v result_blob64:vppjp
  result_text64:vppjpi strglob:ipp value_dup:pp value_free:vp result_zeroblob64:ipj bind_zeroblob64:ipij
  value_subtype:ip result_subtype:vpi status64:iippi strlike:ippi db_cacheflush:ip system_errno:ip trace_v2:ipipp
  expanded_sql:pp set_last_insert_rowid:vpj prepare_v3:ippiipp prepare16_v3:ippiipp bind_pointer:ipippp
  result_pointer:vpppp value_pointer:ppp vtab_nochange:ip value_nochange:ip vtab_collation:ppi keyword_count:i
  keyword_name:iipp keyword_check:ipi str_new:pp str_finish:pp str_appendf:vppp str_vappendf:vppp str_append:vppi
  str_appendall:vpp str_appendchar:vpii str_reset:vp str_errcode:ip str_length:ip str_value:pp
  create_window_function:ippiipppppp normalized_sql:pp stmt_isexplain:ip value_frombind:ip drop_modules:ipp
  hard_heap_limit64:jj uri_key:ppi filename_database:pp filename_journal:pp filename_wal:pp create_filename:ppppip
  free_filename:vp database_file_object:pp txn_state:ipp changes64:jp total_changes64:jp autovacuum_pages:ipppp
  error_offset:ip vtab_rhs_value:ipip vtab_distinct:ip vtab_in:ipii vtab_in_first:ipp vtab_in_next:ipp
  deserialize:ipppjji serialize:ppppi db_name:ppi value_encoding:ip is_interrupted:ip stmt_explain:ipi
  get_clientdata:ppp set_clientdata:ipppp setlk_timeout:ipii set_errmsg:ipip db_status64:ipippi str_truncate:vpi
  str_free:vp carray_bind:ipipiip carray_bind_v2:ipipiipp
`;

export const apiSlots: readonly ApiSlot[] = routines
  .trim()
  .split(/\s+/)
  .map((word) => {
    const [name = "", types = ""] = word.split(":");
    return { name: `sqlite3_${name}`, types };
  });
