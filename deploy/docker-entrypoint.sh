#!/bin/sh
# Starts a node whose name and addresses are the container's. Takes the variables and arguments of rqlite's image.
# `run`: a node with the defaults below. Arguments that begin with `-`: the same, with these flags. Others: a command.
set -ef

case ${1:-run} in
  run) [ $# -eq 0 ] || shift ;;
  -*) ;;
  *) exec "$@" ;;
esac

# Succeeds if one of the arguments after the first begins with the first.
given() {
  name=$1
  shift
  for argument; do
    case $argument in "$name"*) return 0 ;; esac
  done
  return 1
}

data_dir=${DATA_DIR:-/rqlite/file/data}
host=$(hostname -f 2>/dev/null || hostname)

# The node has functions of these two itself.
packs=
extensions=
for extension in $(echo "${SQLITE_EXTENSIONS:-}" | tr , ' '); do
  case $extension in
    sqlean) packs=$packs,crypto,regexp,stats,text,uuid; continue ;;
    sqlite-vec) packs=$packs,vector; continue ;;
  esac
  path=/opt/extensions/$extension.zip
  if [ ! -e "$path" ]; then
    echo "SQLite extension $extension does not exist"
    exit 1
  fi
  extensions=$extensions,$path
done
extensions=${extensions#,}
if [ -n "${CUSTOM_SQLITE_EXTENSIONS_PATH:-}" ]; then
  extensions=${extensions:+$extensions,}$CUSTOM_SQLITE_EXTENSIONS_PATH
fi
if [ -n "$packs$extensions" ] && given -extensions-path "$@"; then
  [ -n "${SQLITE_EXTENSIONS:-}" ] && variable=SQLITE_EXTENSIONS || variable=CUSTOM_SQLITE_EXTENSIONS_PATH
  echo "Setting both -extensions-path and $variable is not allowed"
  exit 1
fi

# The defaults come first, so that a flag given twice has the user's value.
set -- "$@" "$data_dir"
given -node-id "$@" || set -- -node-id "${NODE_ID:-$(hostname)}" "$@"
given -raft-adv-addr "$@" || set -- -raft-adv-addr "${RAFT_ADV_ADDR:-$host:4002}" "$@"
given -raft-addr "$@" || set -- -raft-addr "${RAFT_ADDR:-0.0.0.0:4002}" "$@"
given -http-adv-addr "$@" || set -- -http-adv-addr "${HTTP_ADV_ADDR:-$host:4001}" "$@"
given -http-addr "$@" || set -- -http-addr "${HTTP_ADDR:-0.0.0.0:4001}" "$@"
[ -z "$packs" ] || set -- "-extensions=${packs#,}" "$@"
[ -z "$extensions" ] || set -- "-extensions-path=$extensions" "$@"
[ -z "${ENABLE_FK:-}" ] || set -- -fk "$@"

# A new pod's name may take a moment to be known to the others. The first process of a container ignores signals without a trap.
delay=${START_DELAY:-${KUBERNETES_SERVICE_HOST:+5}}
case ,${HOLD_NODES:-}, in
  *,"${host%%.*}",*)
    echo "this node stays stopped, because it is listed in HOLD_NODES"
    delay=365d
    ;;
esac
if [ -n "$delay" ]; then
  # `sleep` knows units.
  case ${delay%[smhd]} in
    '' | *[!0-9.]* | *.*.* | .)
      echo "START_DELAY must be a time such as 5 or 2m, not \"$delay\""
      exit 1
      ;;
  esac
  trap 'exit 143' TERM INT
  sleep "$delay" &
  wait $!
  trap - TERM INT
fi

exec rqlited "$@"
