import type { ClusterSpec } from "../cluster-file/spec.ts";
import { SERVICES } from "../layout.ts";
import { bash, type Script } from "./script.ts";

/**
 * Shell functions for every path that the services' user could have changed. That user can put a link anywhere in its
 * directories at any moment, so root works in them only as that user, or after it has taken them away.
 *
 * | Function | What it does |
 * |---|---|
 * | `run_as USER COMMAND...` | Runs a program as that user, or as root if USER is empty |
 * | `can_write USER PATH` | Succeeds if that user may write there |
 * | `inside DIRECTORY COMMAND...` | Runs a program there: as the user if that can change the directory, or else as root |
 * | `read_file PATH BYTES`, `put_file PATH MODE OWNER`, `make_directory PATH` | Are built on `inside` |
 * | `hand_over DIRECTORY USER` | Gives the user a directory and its content |
 * | `take_back DIRECTORY` | Makes a tree's directories root's, and changes to its top |
 * | `check_parents DIRECTORY` | Fails if the user could put something else in the directory's place |
 * | `claim DIRECTORY` | Makes one directory root's, so that root can use plain paths in it |
 *
 * `$users` are the user of the cluster file and those of the installed units, which differ during a change of user. The
 * functions don't rely on `set -e`, which bash suspends in a condition.
 */
export function userPaths({ user }: Pick<ClusterSpec, "user">): Script {
  return bash`
    find_users() {
      local name
      users=
      for name in ${user} $(for unit in ${SERVICES}; do systemctl show -p User $unit | cut -d= -f2; done); do
        name=$(id -un "$name" 2>/dev/null) || continue
        case " root $users " in *" $name "*) ;; *) users="$users $name" ;; esac
      done
    }
    find_users
    ${IDENTITY}
    ${RESOLUTION}
    ${ACCESS}
    ${OWNERSHIP}`;
}

/**
 * `writer PATH` prints the user who can change that entry. Descriptor 8 is the step's lock. `can_write` uses the shell's
 * own `test`, because that of uutils overlooks supplementary groups and ACLs.
 */
const IDENTITY = bash`
  group_of() { if getent group "$1" >/dev/null; then echo "$1"; else id -g "$1"; fi; }
  run_as() {
    if [ -z "$1" ]; then "\${@:2}"; return; fi
    setpriv --reuid "$1" --regid "$(group_of "$1")" --init-groups env -i PATH="$PATH" LC_ALL=C "\${@:2}" 8>&-
  }
  can_write() { run_as "$1" sh -c 'test -w "$0"' "$2"; }
  writer() {
    local name owner
    owner=$(stat -c %U "$1" 2>/dev/null) || return 0
    for name in $users; do [ "$name" != "$owner" ] || { echo "$name"; return; }; done
    [ ! -L "$1" ] || return 0
    for name in $users; do ! can_write "$name" "$1" || { echo "$name"; return; }; done
  }`;

/**
 * `find_exposed PATH` sets `exposed` to the first part of the path that a user can change, and `suspect` to that user.
 * `resolve PATH` sets `real`, following root's own links. At any other link it stops, and leaves `suspect` set.
 * `enter` compares with the kernel's name of the directory, which shows a link that was made after `resolve` looked.
 */
const RESOLUTION = bash`
  find_exposed() {
    local rest=\${1#/} name
    exposed='' suspect=''
    while [ -n "$rest" ] && [ -z "$suspect" ]; do
      name=\${rest%%/*}; rest=\${rest:\${#name}+1}; exposed=$exposed/$name
      if [ -L "$exposed" ] || [ ! -k "$exposed" ] || [ ! -O "$exposed" ]; then suspect=$(writer "$exposed"); fi
    done
  }
  resolve() {
    local rest=$1 name links=0
    real='' suspect=''
    while [ -n "$rest" ]; do
      name=\${rest%%/*}; rest=\${rest:\${#name}+1}
      case $name in '' | .) continue ;; ..) real=\${real%/*}; continue ;; esac
      real=$real/$name
      [ -L "$real" ] || continue
      find_exposed "$real"
      [ -z "$suspect" ] || return 0
      [ $((++links)) -le 40 ] || { echo "$1: too many levels of symbolic links" >&2; return 1; }
      name=$(readlink "$real"); rest=$name/$rest
      case $name in /*) real= ;; *) real=\${real%/*} ;; esac
    done
    real=\${real:-/}
  }
  enter() {
    cd "$1" || return
    [ "$(env pwd -P)" = "$1" ] || { echo "$1 was replaced while it was in use" >&2; return 1; }
  }`;

/** The `mv` of uutils does not replace a link to a directory. */
const ACCESS = bash`
  inside() (
    resolve "$1" || exit
    if [ -n "$suspect" ]; then run_as "$suspect" env -C "$1" "\${@:2}"
    else enter "$real" && run_as "$(writer .)" "\${@:2}"; fi
  )
  read_file() (
    resolve "$1" || exit
    if [ -n "$suspect" ]; then run_as "$suspect" dd if="$1" iflag=nonblock bs="$2" count=1 status=none
    else inside "\${real%/*}/" dd if="\${real##*/}" iflag=nonblock,nofollow bs="$2" count=1 status=none; fi
  )
  put_file() {
    inside "\${1%/*}" sh -ec '
      rm -rf "$0.new"
      umask 077
      cat >"$0.new"
      [ "$(id -u)" != 0 ] || chown "$2" "$0.new"
      chmod "$1" "$0.new"
      sync "$0.new"
      [ ! -L "$0" ] || [ ! -d "$0" ] || rm "$0"
      mv -fT "$0.new" "$0"' "./\${1##*/}" "$2" "$3" || { echo "$1 could not be written" >&2; return 1; }
  }
  make_directory() {
    [ -z "$1" ] || inside "$1" true 2>/dev/null ||
      { make_directory "\${1%/*}" && inside "\${1%/*}/" mkdir "./\${1##*/}"; } ||
      { echo "$1 is not a directory that the services can use, and could not be created" >&2; return 1; }
  }`;

/**
 * `take_back` goes down one level at a time, so that every path it uses lies in directories that are root's already.
 * A file with several names keeps its owner, because one of them may be outside.
 */
const OWNERSHIP = bash`
  take_back() {
    local depth=0 level
    resolve "$1" || return
    if [ -n "$suspect" ]; then
      echo "$1 holds files of another user, and $suspect can change the link $real: correct their owner by hand" >&2
      return 1
    fi
    enter "$real" || return
    while level=(. -mindepth "$depth" -maxdepth "$depth" -type d); [ -n "$(find "\${level[@]}" -print -quit)" ]; do
      find "\${level[@]}" -exec chown root {} + && find "\${level[@]}" -exec chmod go-w {} + || return
      depth=$((depth + 1))
    done
  }
  hand_over() (
    entries=(\( -type d -o -type f -links 1 \))
    [ -n "$(inside "$1" find . "\${entries[@]}" ! -user "$2" -print -quit)" ] || exit 0
    take_back "$1" && find . -depth "\${entries[@]}" -exec chown "$2:$(group_of "$2")" {} +
  )
  give_file() { [ ! -f "$1" ] || find "$1" -maxdepth 0 -type f -links 1 -exec chown "$2" {} +; }
  check_parents() {
    resolve "$1" || return
    [ -n "$suspect" ] || find_exposed "\${real%/*}"
    [ -n "$suspect" ] || return 0
    local remedy="chown -h root $exposed"
    [ ! -L "$exposed" ] || remedy="ln -sfT \"\$(readlink $exposed)\" $exposed"
    echo "$suspect can change $exposed, and could redirect what root writes in $1." \
      "If it is as you made it, give it to root ($remedy), and let nobody else write to it." >&2
    return 1
  }
  claim() (
    check_parents "$1" || exit
    name=$(writer "$real")
    [ -z "$name" ] || { chown "root:$(group_of "$name")" "$real" && chmod u+rwx,g+rx,go-w "$real"; }
  )`;
