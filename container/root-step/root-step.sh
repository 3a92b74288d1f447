# What main.c runs as root: root-step.sh RECORD CALLER ACTION ENTRY...
# An entry is broker:DIRECTORY, member:DIRECTORY or file:PATH. What cannot be done is left for the servers to report.
exec 2>/dev/null </dev/null
shopt -s nullglob dotglob extglob
record=$1 caller=$2 action=$3
shift 3

# `docker commit` copies the record, so the mark has the container's id in its name.
container=$(grep -F ' /etc/hostname ' /proc/self/mountinfo | grep -oE '/[0-9a-f]{64}/' | tail -1)
closed_mark=$record/closed-${container//\//}

system_folders='^/(dev|etc|home|opt|opt/odradek|root|run|usr|usr/local|var|var/lib)?$'
system_trees='^/(proc|sys|usr(/local)?/(s?bin|lib[^/]*)|opt/odradek/(bin|dist|runtime|node_modules))(/|$)'

# Conditions for find. The servers are in group 0.
group_may_enter=(\( -perm -o+x -o -gid 0 -perm -g+x \))
group_may_write=(\( -perm -o+w -o -gid 0 -perm -g+w \))
no_planted_hard_link=(-links 1)
if [[ $(</proc/sys/fs/protected_hardlinks) == 1 ]]; then
  # The kernel lets a user link another's file only if that user can write it.
  no_planted_hard_link=(\( -links 1 -o -uid 0 ! -perm /022 \))
fi

is() { [[ -n $(find "$1" -maxdepth 0 "${@:2}") ]]; }
is_system() { [[ $1 =~ $system_folders || $1 =~ $system_trees ]]; }
is_on_volume() { [[ $(findmnt --noheadings --output TARGET --target .) != / ]]; }
holds_data() { is_log_directory || [[ -e version-2 ]]; }

# A recovery or a restore may leave it to the broker to write meta.properties.
is_log_directory() {
  local signs=(./@(meta.properties?(.before-+([0-9]))|restore-in-progress))
  ((${#signs[@]} > 0))
}

# holds_only A/B/C: whether the working directory has no other names than these.
holds_only() {
  local name
  for name in *; do
    if [[ /$1/lost+found/ != */"$name"/* ]]; then return 1; fi
  done
}

is_recorded() {
  if [[ $1 == *$'\n'* ]]; then return 1; fi
  grep -qxFe "$1" "$record/entries"
}

may_read() {
  if is_recorded "file:$1"; then return 0; fi
  case $1 in
    */meta.properties) is_recorded "broker:${1%/*}" ;;
    */odradek-voters) is_recorded "member:${1%/*}" ;;
    *) return 1 ;;
  esac
}

# Whether only root can have put this symbolic link into the working directory.
may_follow() {
  if ((++links_followed > 40)); then return 1; fi
  if ! is . -uid 0 \( ! -perm /022 -o -perm -1000 \); then return 1; fi
  is "$1" -uid 0 -links 1
}

# enter PATH VISIT: changes to the directory name by name, and calls VISIT with each name first.
enter() {
  local rest=$1/ visit=$2 name expected
  if [[ $1 == /* ]]; then cd /; fi
  while [[ -n $rest ]]; do
    name=${rest%%/*}
    rest=${rest#*/}
    if [[ -z $name || $name == . ]]; then continue; fi
    "$visit" "./$name"
    if [[ -L ./$name ]]; then
      if ! may_follow "./$name"; then return 1; fi
      if ! expected=$(readlink "./$name"); then return 1; fi
      if ! enter "$expected" "$visit"; then return 1; fi
    else
      expected=${PWD%/}/$name
      if ! cd -P "./$name"; then return 1; fi
      # A link may have replaced the directory meanwhile.
      if [[ $name != .. && $PWD != "$expected" ]]; then return 1; fi
    fi
  done
}

print_file() {
  local name=${1##*/}
  if ! enter "${1%"$name"}" true; then return 1; fi
  if [[ -L ./$name ]]; then
    if ! may_follow "./$name"; then return 1; fi
    print_file "$(readlink "./$name")"
  else
    if ! is "./$name" -type f "${no_planted_hard_link[@]}"; then return 1; fi
    dd if="./$name" iflag=nofollow,nonblock
  fi
}

# print_data_names KIND: what that kind of server keeps in the working directory. See test/house/data-names.test.ts.
print_data_names() {
  local names=(./.@(lock|odradek-ballast)?(.tmp))
  if [[ $1 == member ]]; then
    names+=(./@(version-2|myid|odradek-voters)?(.tmp) ./@(discarded|received).tmp)
    names+=(./version-2.@(before|after|discarded|recovered)-*)
  else
    names+=(./@(meta.properties?(.before-+([0-9]))|znodes.before-+([0-9]).json)?(.tmp))
    names+=(./@(.kafka_cleanshutdown|.generation|.first-start|.active-logs|.missing-logs|.zookeeper-session)?(.tmp))
    names+=(./@(restored-in-place|restore-in-progress)?(.tmp))
    # Other programs' files can have such names too.
    if is_log_directory; then names+=(./*-+([0-9])?(.*-@(delete|future|stray)) ./*-checkpoint?(.tmp)); fi
  fi
  if ((${#names[@]} > 0)); then printf '%s\0' "${names[@]}"; fi
}

# find_data KIND EXPRESSION...: searches those names, but no other mount.
find_data() {
  local spared=(-false) mount
  while read -r _ _ _ _ mount _; do
    printf -v mount %b "${mount//\\/\\0}"
    if [[ $mount == "$PWD"/* && $mount != "$PWD/version-2" ]]; then spared+=(-o -samefile "$mount"); fi
  done </proc/self/mountinfo
  print_data_names "$1" | find -files0-from - -xdev \( "${spared[@]}" \) -prune -o "${@:2}"
}

# Prints "RANK USER" for those who alone can use the data (1), its directory (2), or a folder above it (3).
print_owners() (
  print_gatekeeper() { find "$1" -maxdepth 0 -type d ! -uid 0 ! "${group_may_enter[@]}" -printf '3 %U\n'; }
  if enter "${1#*:}" print_gatekeeper; then
    find_data "${1%%:*}" ! -name myid ! -uid 0 ! "${group_may_write[@]}" -printf '1 %U\n' -quit
  fi
  find . -maxdepth 0 ! -uid 0 ! "${group_may_write[@]}" -printf '2 %U\n'
)

only_blocks_the_way() {
  if is_system "$PWD"; then return 1; fi
  if ! is . -uid 0 ! "${group_may_enter[@]}"; then return 1; fi
  holds_only "$names_on_the_way"
}

make_way() {
  if only_blocks_the_way; then chown "$user" .; fi
  if is_system "${PWD%/}/${1#./}"; then return; fi
  if ! mkdir "$1"; then return; fi
  # Without the right to give it away, the servers had better create it.
  if ! chown --no-dereference "$user" "$1"; then rmdir "$1"; fi
}

is_data_directory() {
  if is_system "$PWD"; then return 1; fi
  is_on_volume || holds_data || holds_only myid
}

# Gives root's part of a data directory to the user.
give() (
  if ! enter "${1#*:}" make_way; then exit; fi
  if ! is_data_directory; then exit; fi
  find_data "${1%%:*}" -uid 0 \( -type d -o -type f "${no_planted_hard_link[@]}" \) \
    -execdir chown --no-dereference "$user" {} +
  if is . -uid 0 ! \( "${group_may_enter[@]}" "${group_may_write[@]}" \); then chown "$user" .; fi
)

# Chooses and prints the servers' user, and gives it those of the directories that are recorded.
claim() {
  local entry directories=() names_on_the_way= user
  for entry; do
    if [[ $entry != @(broker|member):/* ]]; then continue; fi
    if ! is_recorded "$entry"; then continue; fi
    directories+=("$entry")
    names_on_the_way+=${entry#*:}
  done
  read -r _ user < <(for entry in "${directories[@]}"; do print_owners "$entry"; done | sort --stable --key 1,1)
  user=${user:-1000}
  if ! touch "$record/user-$user"; then return 1; fi
  for entry in "${directories[@]}"; do give "$entry"; done
  echo "$user"
}

# The record is closed before the first server starts, so no server can add to it, even after a restart.
add_to_record() {
  local entry
  if [[ -e $closed_mark && $caller != root ]]; then return 1; fi
  for entry; do
    if [[ $entry == *$'\n'* ]]; then continue; fi
    if ! is_recorded "$entry"; then echo "$entry" >>"$record/entries"; fi
  done
}

mkdir -p "$record"
if [[ ! -O $record || -L $record ]]; then exit 1; fi
case $action in
  state) if [[ -e $closed_mark ]]; then echo closed; else echo open; fi ;;
  name) add_to_record "$@" ;;
  close) touch "$closed_mark" ;;
  exists) [[ -e ${1#file:} ]] ;;
  read) if may_read "${1#file:}"; then print_file "${1#file:}"; else exit 1; fi ;;
  claim) claim "$@" ;;
  *) exit 1 ;;
esac
