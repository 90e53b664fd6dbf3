# The checks that every commit gets. A commit is judged in virtual time, and the few checks in real time have the machine to themselves.

# No real clock decides the results of these, so they run side by side.
readonly virtual_checks=(tests static simulations)
# These wait for sockets and processes, and run one after the other.
readonly real_checks=(contracts rollout)

check_static() {
  step types $unhurried npm run check:types
  step lint $unhurried npx oxlint
  step format $unhurried npx oxfmt --check
  step 'API reference' $unhurried npm run docs
  step links $unhurried npm run suite -- manual --links
}

check_tests() {
  tests quick $unhurried npm test --
  tests long $unhurried "${vitest[@]}" --project long
}

check_simulations() {
  step consensus $unhurried npm run suite -- sim --first 4 --seeds 2 --workers 1
  step recipes $unhurried npm run suite -- sim:recipes --first 1 --seeds 1 --session embedded
  step locks $unhurried npm run suite -- sim:locks --first 4 --seeds 2
}

# What the simulations take for granted: the real log, sockets, threads and PostgreSQL. vitest.config.ts lists the files.
check_contracts() {
  tools "$postgres" "$pgbouncer"
  tests contracts 900 env VITEST_MAX_WORKERS=1 "${vitest[@]}" --project contracts
}

# A pair on PostgreSQL rolls from the last release to this commit and back, under load and with a kill. Needs root.
check_rollout() {
  tools "$postgres" "${namespaces[@]}"
  suite 600 CLOUD=postgres pair rollouts-kill-old
}
