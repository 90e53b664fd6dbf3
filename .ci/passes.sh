# The record of passes, from which `.ci/run release` knows what is left to run.

# One line for each group: the source on which it has passed last, the day, and its seconds. It is committed.
readonly passes=.ci/passes

# Prints a hash of what users get: the sources, the build and the dependencies. A repaired test leaves it as it is.
# With uncommitted changes there, it prints nothing, and no pass counts.
source_hash() {
  local paths=('packages/*/src/*' 'packages/*/build/*' package-lock.json)
  [[ -z $(git status --porcelain -- "${paths[@]}") ]] || return 0
  git ls-files --stage -- "${paths[@]}" | git hash-object --stdin | cut -c 1-12
}

# has_passed GROUP: tells whether it has passed on this source.
has_passed() { [[ -n $source_now ]] && grep --quiet --no-messages "^$1 $source_now " "$passes"; }

# note_result GROUP [SECONDS]: records a pass. Without seconds, the group has failed, and loses an earlier pass.
note_result() {
  [[ -n $source_now ]] || return 0
  (
    flock 9
    { grep --no-messages --invert-match "^$1 " "$passes" || true; (($# == 1)) || echo "$1 $source_now $(date -u +%F) $2"; } | sort >"$scratch/passes"
    cp "$scratch/passes" "$passes"
  ) 9>"$scratch/passes.lock"
}

readonly source_now=$(source_hash)
