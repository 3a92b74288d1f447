# What main.c runs as root: root-step.sh RECORD CALLER ACTION PATH... What it cannot do is left for the servers to report.
exec 2>/dev/null </dev/null
record=$1 caller=$2 action=$3
shift 3
# The data directories of this image and the others, which need not be named.
usual='^/(data|datalog|opt/zookeeper-3\.4\.13/data)$|^/(tmp/(kafka|kraft-combined)-logs|kafka(/kafka-logs[^/]*)?'
usual+='|var/lib/odradek|(var/lib|bitnami)/(kafka|zookeeper)(/data|/log)?)(/kafka|/zookeeper)?$'
system='^/(dev|etc|home|opt|opt/odradek|root|run|usr|usr/local|var|var/lib)?$'
system+='|^/(proc|sys|usr(/local)?/(s?bin|lib[^/]*)|opt/odradek/(bin|dist|runtime|node_modules))(/|$)'
# To the servers, who are in group 0.
closed=(! -perm -o+x ! \( -gid 0 -perm -g+x \))
read_only=(! -perm -o+wx ! \( -gid 0 -perm -g+wx \))

is() { [ -n "$(find "$1" -maxdepth 0 "${@:2}")" ]; }
is_named() { [[ $1 != *$'\n'* ]] && grep -qxFe "$1" "$record/paths"; }
is_allowed() { [[ $1 =~ $usual ]] || is_named "$1"; }
is_roots_link() { ((++links <= 40)) && is . -uid 0 \( ! -perm /022 -o -perm -1000 \) && is "$1" -uid 0 -links 1; }
holds_only() { for entry in *; do [[ /$1/lost+found/ == */"$entry"/* ]] || return; done; }
shopt -s nullglob dotglob

# enter STEP PATH: changes to the directory name by name, and calls STEP with each name first.
# It fails at a link that anyone but root could have put there, and at a directory that is replaced meanwhile.
enter() {
  local name expected rest=$2/
  [[ $2 != /* ]] || cd / || return
  while [ -n "$rest" ]; do
    name=${rest%%/*} rest=${rest#*/} expected=${PWD%/}/$name
    [[ -n $name && $name != . ]] || continue
    "$1" "./$name"
    if [ -L "./$name" ]; then
      is_roots_link "./$name" && expected=$(readlink "./$name") && enter "$1" "$expected" || return
    else
      cd -P "./$name" && [[ $name == .. || $PWD == "$expected" ]] || return
    fi
  done
}

print_file() {
  local name=${1##*/}
  enter : "${1%"$name"}" || return
  if [ -L "./$name" ]; then
    is_roots_link "./$name" && print_file "$(readlink "./$name")"
  else
    is "./$name" -type f -links 1 && dd if="./$name" iflag=nofollow,nonblock
  fi
}

# Prints the candidates for the servers' user, each after its rank: whoever owns the data, or the way to it.
print_gatekeeper() { find "$1" -maxdepth 0 -type d ! -uid 0 "${closed[@]}" -printf '3 %U\n'; }
print_owners() (
  enter print_gatekeeper "$1" && find meta.properties version-2 -maxdepth 0 ! -uid 0 ! -perm -o+w -printf '1 %U\n'
  find . -maxdepth 0 ! -uid 0 ! -perm -o+w -printf '2 %U\n'
)

make_way() {
  if [[ ! $PWD =~ $system ]] && is . -uid 0 "${closed[@]}" && holds_only "$all"; then chown "$user" .; fi
  # Without the right to give it away, the servers had better create it.
  if [[ ! ${PWD%/}/${1#./} =~ $system ]] && mkdir "$1"; then chown --no-dereference "$user" "$1" || rmdir "$1"; fi
}

# Gives root's part of a data directory to the user, except other mounts and files with hard links.
claim() (
  enter make_way "$1" && [[ ! $PWD =~ $system ]] || exit
  # A folder with other files in it must be a mount that the operator has named.
  [[ -e meta.properties || -e version-2 ]] || holds_only myid || { is_named "$1" && [ "$(findmnt -no TARGET -T .)" != / ]; } || exit
  spared=(-name lost+found)
  while read -r _ _ _ _ mount _; do
    printf -v mount %b "${mount//\\/\\0}"
    [[ $mount != "$PWD"/* || $mount == "$PWD/version-2" ]] || spared+=(-o -samefile "$mount")
  done </proc/self/mountinfo || exit
  if [ -e meta.properties ]; then data=(. -mindepth 1); else data=(version-2 myid odradek-voters .lock); fi
  find "${data[@]}" -xdev \( "${spared[@]}" \) -prune -o -uid 0 \( -type d -o -type f -links 1 \) \
    -execdir chown --no-dereference "$user" {} +
  if is . -uid 0 "${read_only[@]}"; then chown "$user" .; fi
)

mkdir -p "$record" && [[ -O $record && ! -L $record ]] || exit
case $action in
  state) if [ -e "$record/closed" ]; then echo closed; else echo open; fi ;;
  # The record is closed before the first server starts, so no server can add to it, even after a restart.
  name) [[ $caller == root || ! -e $record/closed ]] && for path; do is_named "$path" || echo "$path" >>"$record/paths"; done ;;
  close) : >>"$record/closed" ;;
  exists) [ -e "$1" ] ;;
  read) { is_named "$1" || { [[ $1 =~ /(meta\.properties|odradek-voters)$ ]] && is_allowed "${1%/*}"; }; } && print_file "$1" ;;
  claim)
    directories=()
    for path; do if is_allowed "$path"; then directories+=("$path") all+=$path; fi; done
    read -r _ user < <(for path in "${directories[@]}"; do print_owners "$path"; done | sort --stable --key 1,1)
    : >>"$record/user-${user:=1000}" || exit
    for path in "${directories[@]}"; do claim "$path"; done
    echo "$user"
    ;;
  *) false ;;
esac
