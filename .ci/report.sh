# The end of the log of .ci/run.

# Prints the seconds of CPU time that all processes of this machine have used since its start, or 0 if that is unknown.
cpu_of_machine() {
  awk -v hertz="$(getconf CLK_TCK)" '$1 == "cpu" { printf "%.0f", ($2 + $3 + $4 + $7 + $8) / hertz }' /proc/stat 2>/dev/null || echo 0
}
cpu_of_machine_at_start=$(cpu_of_machine)

# note_duration SECONDS: the job has ended.
note_duration() {
  printf '%s %d\n' "$job" "$1" >>"$scratch/seconds"
  $is_release && [[ $job != setup ]] || return 0
  if has_failed; then note_result "${job#*:}"; else note_result "${job#*:}" "$1"; fi
}

# note_failure NAME COMMAND…: keeps its input for the end of the log, with the commands that repeat the failure.
note_failure() {
  {
    printf '%s has failed in %s:\n' "$1" "$job"
    sed 's/^/  /'
    if [[ $job != setup ]]; then
      printf 'Repeat the group:  SEED=%d .ci/run %s%s\n' "$SEED" "$([[ $job != short:* ]] || echo 'release ')" "${job#*:}"
      printf 'Or only this step: SEED=%d %s\n' "$SEED" "$(printf '%q ' "${@:2}")"
    fi
    echo
  } >"$(mktemp "$scratch/failure-XXXXXX")"
}

# Prints the duration and the CPU time of each job.
print_times() {
  local job seconds cpu all_cpu=0 row='%-26s %8s %8s%s\n'
  printf "$row" job seconds CPU ''
  while read -r job seconds; do
    cpu=$(awk -v job="$job" '$1 == job { sum += $2 } END { print sum + 0 }' "$scratch/cpu")
    printf "$row" "$job" "$seconds" "$cpu" "$(! has_failed || echo '  FAILED')"
    all_cpu=$((all_cpu + cpu))
  done <"$scratch/seconds"
  printf "$row" all $SECONDS $all_cpu ''
  printf 'The whole machine has used %d s of CPU meanwhile.\n\n' $(($(cpu_of_machine) - cpu_of_machine_at_start))
}

finish() {
  local failed
  failed=$(sum 3)
  printf '\n'
  print_times
  find "$scratch" -maxdepth 1 -name 'failure-*' -exec cat {} +
  if ((failed > 0)); then
    printf 'failed: %s\n' "$(awk '$3 > 0' "$scratch/counts" | cut -d ' ' -f 4- | paste -s -d ,)"
  fi
  printf '%d passed, %d failed\n' "$(sum 2)" "$failed"
  exit $((failed > 0))
}
