# How .ci/run shares two cores among its jobs. A lane runs one job after the other.

# So many groups in real time run side by side. They mostly wait for leases and sockets.
readonly waiting_lanes=2

# run_timed JOB: runs it, and notes how long it took.
run_timed() {
  local job=$1 begun_at=$SECONDS
  run_job "$job"
  note_duration $((SECONDS - begun_at))
}

# lane FORM GROUP…: runs those that are chosen, and that no other lane has taken. Each prints its output when it ends.
lane() {
  local form=$1 name job
  for name in "${@:2}"; do
    for job in "${chosen[@]}"; do
      [[ ${job%-[0-9]} == "$form:$name" ]] && mkdir "$scratch/$job" 2>/dev/null || continue
      if ((${#chosen[@]} == 1)); then
        run_timed "$job"
      else
        run_timed "$job" >"$scratch/$job/output" 2>&1
        flock "$scratch" cat "$scratch/$job/output"
      fi
    done
  done
}

# lanes COUNT FORM GROUP…: shares the groups among so many lanes, and waits for them.
lanes() {
  local job=setup pid pids=() at
  for ((at = 0; at < $1; at++)); do
    lane "${@:2}" &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || count 0 1 'a lane'; done
}

run_checks() {
  lanes 2 check "${virtual_checks[@]}"
  lanes 1 check "${real_checks[@]}"
}

# The groups in virtual time get the CPU time that those in real time leave, and then both cores.
run_short_forms() {
  local job=setup
  (renice -n 19 -p $BASHPID >/dev/null && lane short "${computing_groups[@]}") &
  local computing_pid=$!
  lanes 1 short "${lone_groups[@]}"
  lanes $waiting_lanes short "${waiting_groups[@]}"
  lanes 1 short "${computing_groups[@]}"
  wait $computing_pid || count 0 1 'a lane'
}
