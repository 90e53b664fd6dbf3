# How .ci/run shares two cores among its jobs. A lane runs one job after the other.

# So many jobs that mostly wait run side by side.
readonly waiting_lanes=3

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
    job=$form:$name
    [[ " ${chosen[*]} " == *" $job "* ]] && mkdir "$scratch/$job" 2>/dev/null || continue
    if ((${#chosen[@]} == 1)); then
      run_timed "$job"
    else
      run_timed "$job" >"$scratch/$job/output" 2>&1
      flock "$scratch" cat "$scratch/$job/output"
    fi
  done
}

# computing_lane FORM GROUP…: the same, with only the CPU time that the other lanes leave.
computing_lane() (
  renice -n 19 -p $BASHPID >/dev/null
  lane "$@"
)

# run_stage FORM COMPUTING LONE WAITING: runs the chosen groups of the three arrays with these names.
run_stage() {
  local form=$1 job=setup pid pids=() at
  local -n computing=$2 lone=$3 waiting=$4
  computing_lane "$form" "${computing[@]}" &
  local computing_pid=$!
  lane "$form" "${lone[@]}"
  for ((at = 0; at < waiting_lanes; at++)); do
    lane "$form" "${waiting[@]}" &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || count 0 1 'a lane'; done
  # Now the second core is free too.
  computing_lane "$form" "${computing[@]}"
  wait $computing_pid || count 0 1 'a lane'
}
