# What the groups need, and the words from which they make their commands.

# tools PACKAGE:PROBE…, from_conda PACKAGE…: say which packages of Debian and of conda-forge a group needs. A probe is a command
# or a path that shows whether the package is there. .ci/run installs those of all chosen groups at its start.
tools() { :; }
from_conda() { :; }

readonly compiler=(gcc:cc libc6-dev:/usr/include/stdio.h)
readonly java=(default-jdk-headless:javac maven:mvn)
readonly python='python3-venv:/usr/lib/python3*/ensurepip'
readonly postgres=postgresql:/usr/lib/postgresql
readonly pgbouncer=pgbouncer:/usr/sbin/pgbouncer
readonly namespaces=(iproute2:ip util-linux:unshare mount:mount)
readonly network=(iproute2:tc nftables:nft)
readonly for_faults=("${compiler[@]}" "${network[@]}" util-linux:prlimit mount:mount)
readonly for_clients=(
  "${compiler[@]}" "${java[@]}" "$python" golang-go:go
  libzookeeper-mt-dev:/usr/include/zookeeper/zookeeper.h zookeeper-bin:/usr/lib/zookeeper/bin/cli_mt
)
readonly for_registry=("${namespaces[@]}" nftables:nft curl:curl dnsmasq-base:/usr/sbin/dnsmasq)
readonly for_discovery=(dnsmasq-base:/usr/sbin/dnsmasq)

# from_debian PACKAGE:PROBE…: installs the packages whose probes are missing. Without root it only lists them.
from_debian() {
  local one missing=()
  for one in "$@"; do
    command -v "${one#*:}" >/dev/null || compgen -G "${one#*:}" >/dev/null || missing+=("${one%%:*}")
  done
  ((${#missing[@]} > 0)) || return 0
  printf 'missing: %s\n' "${missing[*]}"
  if ((EUID != 0)) || ! command -v apt-get >/dev/null; then return 0; fi
  apt-get -qq update
  DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "${missing[@]}"
}
export -f from_debian

# Several steps build programs from the released commits, which a shallow clone lacks.
fetch_history() {
  [[ $(git rev-parse --is-shallow-repository) == true ]] || return 0
  # Without a remote, this succeeds and fetches nothing.
  GIT_TERMINAL_PROMPT=0 git fetch --quiet --unshallow || true
  [[ $(git rev-parse --is-shallow-repository) == true ]] || return 0
  echo 'This clone is shallow, and the checks need the released commits: run git fetch --unshallow'
  return 1
}
export -f fetch_history

readonly hour=3600
# The time limit of a step in virtual time. It hardly runs while the groups in real time fill the cores.
readonly unhurried=$((2 * hour))
readonly source=(node --conditions=@conclave/source)
readonly vitest=(node_modules/.bin/vitest run)

# suite SECONDS [VARIABLE=VALUE…] NAME [ARGUMENT…]: runs a suite of `npm run suite`.
suite() {
  local seconds=$1 variables=()
  shift
  while [[ $1 == *=* ]]; do variables+=("$1") && shift; done
  step "$1${variables[*]:+ with ${variables[*]}}" "$seconds" ${variables[*]:+env} "${variables[@]}" npm run suite -- "$@"
}

# pick COUNT NAME…: prints so many of the names. The seed chooses them, so that every name gets its turn.
pick() {
  local count=$1 names=("${@:2}") at
  for ((at = 0; at < count; at++)); do echo "${names[(seed + at * ${#names[@]} / count) % ${#names[@]}]}"; done
}

# slice COUNT: prints one of so many parts for the flag --part, such as 3/16. The seed chooses it.
slice() { echo "$((seed % $1 + 1))/$1"; }
