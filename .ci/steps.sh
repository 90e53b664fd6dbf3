# How .ci/run runs steps, counts them, and remembers the groups that have passed. Steps count for the group in `$group`.

scratch=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$scratch"' EXIT

# For a command that downloads nothing. With this variable, Node 20 parses all certificates at each start: up to 0.2 s of CPU time.
offline=(env -u NODE_EXTRA_CA_CERTS)

# count PASSED FAILED NAME. The counts are in a file, because some steps run in other processes.
count() {
  printf '%s %d %d %s\n' "$group" "$1" "$2" "$3" >>"$scratch/counts"
}

# sum FIELD [GROUP]: adds up the passes (field 2) or the failures (field 3).
sum() {
  awk -v field="$1" -v group="${2-}" 'group == "" || $1 == group { sum += $field } END { print sum + 0 }' "$scratch/counts"
}

has_failed() { (($(sum 3 "$group") > 0)); }

# timed SECONDS COMMAND...: runs a command, adds its CPU time to that of the group, and sets `took` to its duration and CPU time.
timed() {
  local started=$SECONDS status=0 file="$scratch/cpu-$BASHPID"
  echo 0 >"$file"
  perl .ci/cpu-time.pl "$file" timeout --kill-after=10 "$@" </dev/null || status=$?
  took="$((SECONDS - started)) s, $(<"$file") s of CPU"
  printf '%s %d\n' "$group" "$(<"$file")" >>"$scratch/cpu"
  return $status
}

# Prints the seconds of CPU time that all processes of this machine have used since its start, or 0 if that is unknown.
cpu_of_machine() {
  awk -v hertz="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%.0f", ($2 + $3 + $4 + $7 + $8) / hertz }' /proc/stat 2>/dev/null || echo 0
}
cpu_of_machine_at_start=$(cpu_of_machine)

# step NAME SECONDS COMMAND...: runs a command and counts it as one. The time limit only ends a command that hangs.
step() {
  local name=$1 seconds=$2 took
  shift 2
  local output
  output=$(mktemp "$scratch/output-XXXXXX")
  printf '\n== %s: %s\n' "$name" "$*"
  # Not a pipeline, which would wait for every process that the command has left behind.
  if timed "$seconds" "$@" > >(tee "$output") 2>&1; then
    count 1 0 "$name"
    printf '== %s: passed, %s\n' "$name" "$took"
  else
    count 0 1 "$name"
    printf '%s %s\n' "$output" "$name" >>"$scratch/failed-steps"
    printf '== %s: FAILED, %s\n' "$name" "$took"
  fi
}

# begin NAME SECONDS COMMAND...: the same in the background, beside what follows until `finish_begun`.
begin() {
  step "$@" >"$scratch/begun-$group" 2>&1 &
  begun=$!
}

finish_begun() {
  wait "$begun" || count 0 1 "$group"
  cat "$scratch/begun-$group"
}

# tests NAME SECONDS COMMAND...: runs a command that starts vitest, and counts each test.
tests() {
  local name=$1 seconds=$2 took status=0 counts passed failed
  shift 2
  local report="$scratch/tests-$name.json" output="$scratch/tests-$name.log"
  printf '\n== %s: %s, node %s\n' "$name" "$*" "$(node --version)"
  timed "$seconds" "${offline[@]}" "$@" --reporter=default --reporter=json --outputFile="$report" \
    > >(tee "$output") 2>&1 || status=$?
  counts=$(node -p "const r = require('$report'); r.numPassedTests + ' ' + r.numFailedTests") || counts='0 0'
  read -r passed failed <<<"$counts"
  if ((status != 0)); then
    # No single test fails if a file cannot be loaded, an error is unhandled, a worker dies or the run hangs.
    if ((failed == 0)); then
      failed=1
      printf '%s %s\n' "$output" "$name" >>"$scratch/failed-steps"
    fi
    if ((status == 124)); then
      printf '%s has exceeded its time limit of %d s\n' "$name" "$seconds"
    else
      node .ci/failed-tests.mjs "$report" || true
    fi >>"$scratch/failed-tests"
  fi
  count "$passed" "$failed" "$name"
  printf '== %s: %s passed, %s failed, %s\n' "$name" "$passed" "$failed" "$took"
}

# needs PACKAGE:PROBE...: installs the Debian packages whose probes, a command or a path, are missing. Without root it only
# lists them.
needs() {
  local one missing=()
  for one in "$@"; do
    command -v "${one#*:}" >/dev/null || compgen -G "${one#*:}" >/dev/null || missing+=("${one%%:*}")
  done
  ((${#missing[@]} > 0)) || return 0
  printf 'missing: %s\n' "${missing[*]}"
  if ((EUID != 0)) || ! command -v apt-get >/dev/null; then return 0; fi
  # Two groups may install at the same time, and apt would refuse the second.
  local apt=(flock --close /etc/apt apt-get -qq)
  "${apt[@]}" update
  DEBIAN_FRONTEND=noninteractive "${apt[@]}" install -y --no-install-recommends "${missing[@]}"
}
export -f needs

tools() {
  step 'install tools' 600 bash -euc 'needs "$@"' needs "$@"
}

# from_conda PACKAGE...: installs packages of conda-forge into `$scratch/conda`, in place of other ones.
from_conda() {
  [[ ${in_conda-} != "$*" || ! -d $scratch/conda/bin ]] || return 0
  in_conda=$*
  rm -rf "$scratch/conda"
  step "get $1" 600 micromamba create --yes --quiet --prefix "$scratch/conda" --override-channels --channel conda-forge "$@"
}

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

# A file for each pass of a group, with its count, commit and time. It is named after the group and its inputs.
passes="$(git rev-parse --git-dir)/ci-passed"

# Prints the file that stands for a pass of the group as it is now. `inputs_of` is in .ci/run.
pass_file() {
  local hash
  hash=$({ node --version && inputs_of "$group"; } | git hash-object --stdin) || return 1
  printf '%s/%s-%s\n' "$passes" "$group" "$hash"
}

# record_pass FILE: remembers the group, unless an input has changed while it ran. A failure erases an earlier pass.
record_pass() {
  [[ $1 == "$(pass_file)" ]] && mkdir -p "$passes" 2>/dev/null || return 0
  if has_failed; then
    rm -f "$1"
  else
    printf '%d %s %s\n' "$(sum 2 "$group")" "$(git describe --always --dirty)" "$(date -u +%FT%TZ)" >"$1"
  fi
}

# count_earlier_pass FILE: counts the earlier pass of the group. Fails if there is none.
count_earlier_pass() {
  local passed commit time
  [[ -f $1 ]] || return 1
  read -r passed commit time <"$1"
  count "$passed" 0 "$group"
  printf '\n== %s: passed on %s at %s, with the same inputs\n' "$group" "$commit" "$time"
}

# The end of a long log repeats how each failed step has ended.
repeat_failed_steps() {
  local output name
  while read -r output name; do
    printf '%s has ended with:\n' "$name"
    tail -n 40 "$output" | cut -c 1-300 | sed 's/^/  /'
  done <"$scratch/failed-steps"
}

# Prints the duration of each group, and its CPU time beside its budget. `budgets` is in .ci/run.
print_times() {
  local name seconds cpu budget remark all_cpu=0 all_budgets=0 row='%-20s %8s %8s %8s%s\n'
  printf "$row" group seconds CPU budget ''
  while read -r name seconds; do
    cpu=$(awk -v group="$name" '$1 == group { sum += $2 } END { print sum + 0 }' "$scratch/cpu")
    budget=${budgets[$name]-} remark=''
    if ((cpu > ${budget:-$cpu})); then remark='  over budget'; fi
    printf "$row" "$name" "$seconds" "$cpu" "${budget:--}" "$remark"
    all_cpu=$((all_cpu + cpu)) all_budgets=$((all_budgets + ${budget:-0}))
  done <"$scratch/seconds"
  printf "$row" all $SECONDS $all_cpu $all_budgets ''
  printf 'The whole machine has used %d s of CPU meanwhile.\n\n' $(($(cpu_of_machine) - cpu_of_machine_at_start))
}

finish() {
  local failed
  failed=$(sum 3)
  printf '\n'
  print_times
  if [[ -s $scratch/failed-steps ]]; then repeat_failed_steps; fi
  if [[ -s $scratch/failed-tests ]]; then cat "$scratch/failed-tests"; fi
  if ((failed > 0)); then
    printf 'failed: %s\n' "$(awk '$3 > 0' "$scratch/counts" | cut -d ' ' -f 4- | paste -s -d ,)"
  fi
  printf '%d passed, %d failed\n' "$(sum 2)" "$failed"
  exit $((failed > 0))
}
