# How .ci/run runs steps, and counts them for the job in `$job`. The counts are in files, because lanes are other processes.

scratch=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$scratch"' EXIT

# count PASSED FAILED NAME
count() {
  printf '%s %d %d %s\n' "$job" "$1" "$2" "$3" >>"$scratch/counts"
}

# sum FIELD [JOB]: adds up the passes (field 2) or the failures (field 3).
sum() {
  awk -v field="$1" -v job="${2-}" 'job == "" || $1 == job { sum += $field } END { print sum + 0 }' "$scratch/counts"
}

has_failed() { (($(sum 3 "$job") > 0)); }

# timed SECONDS COMMAND…: runs a command, adds its CPU time to that of the job, and sets `took` to its duration and CPU time.
timed() {
  local started=$SECONDS status=0 file="$scratch/cpu-$BASHPID"
  echo 0 >"$file"
  perl .ci/cpu-time.pl "$file" timeout --kill-after=10 "$@" </dev/null || status=$?
  took="$((SECONDS - started)) s, $(<"$file") s of CPU"
  printf '%s %d\n' "$job" "$(<"$file")" >>"$scratch/cpu"
  return $status
}

# step NAME SECONDS COMMAND…: runs a command and counts it as one. The time limit only ends a command that hangs.
step() {
  local name=$1 seconds=$2 took output
  shift 2
  output=$(mktemp "$scratch/output-XXXXXX")
  printf '\n== %s: %s\n' "$name" "$*"
  # Not a pipeline, which would wait for every process that the command has left behind.
  if timed "$seconds" "$@" > >(tee "$output") 2>&1; then
    count 1 0 "$name"
    printf '== %s: passed, %s\n' "$name" "$took"
  else
    count 0 1 "$name"
    last_lines "$output" | note_failure "$name" "$@"
    printf '== %s: FAILED, %s\n' "$name" "$took"
  fi
}

# tests NAME SECONDS COMMAND…: runs a command that starts vitest, and counts each test.
tests() {
  local name=$1 seconds=$2 took status=0 counts passed failed output
  shift 2
  output=$(mktemp "$scratch/output-XXXXXX")
  local report="$output.json"
  printf '\n== %s: %s, node %s\n' "$name" "$*" "$(node --version)"
  timed "$seconds" "$@" --reporter=default --reporter=json --outputFile="$report" \
    > >(tee "$output") 2>&1 || status=$?
  counts=$(node -p "const r = require('$report'); r.numPassedTests + ' ' + r.numFailedTests") || counts='0 0'
  read -r passed failed <<<"$counts"
  if ((status != 0)); then
    {
      # No single test fails if a file cannot be loaded, an error is unhandled, a worker dies or the run hangs.
      ((failed > 0)) || last_lines "$output"
      if ((status == 124)); then echo "It has exceeded its time limit of $seconds s."; else node .ci/failed-tests.mjs "$report" || true; fi
    } | note_failure "$name" "$@"
    ((failed > 0)) || failed=1
  fi
  count "$passed" "$failed" "$name"
  printf '== %s: %s passed, %s failed, %s\n' "$name" "$passed" "$failed" "$took"
}

last_lines() { tail -n 40 "$1" | cut -c 1-300; }
