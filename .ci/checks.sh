# The checks that every commit gets: all quick tests, and a sample of most other kinds.

# No real clock decides the results of these, so they run beside the others, with the CPU time that those leave.
readonly computing_checks=(simulated static mutants model)
# These keep both cores busy, so they run one after the other.
readonly lone_checks=(tests)
# These mostly wait for sockets, processes and real time, and run side by side. The longest come first.
readonly waiting_checks=(faults replicas released durability shutdown leases package limits clients browser)
# The seconds of CPU time that each may use. The log shows an excess, which is no failure: machines differ by 40 %.
# To make room, move a check into the short form of a long group, and keep a sample of its kind.
declare -rA check_budgets=(
  [setup]=80 [static]=110 [model]=30 [mutants]=40 [simulated]=140 [tests]=560 [package]=110 [released]=80 [faults]=180
  [replicas]=70 [durability]=120 [leases]=150 [shutdown]=130 [limits]=100 [clients]=40 [browser]=60
)

check_static() {
  step types $unhurried npm run check:types
  step lint $unhurried npx oxlint
  step format $unhurried npx oxfmt --check
  step 'API reference' $unhurried npm run docs
}

# Two settings, and three rules left out.
check_model() {
  tools "${compiler[@]}" spin:spin
  step model $unhurried npm run suite -- model database pair SAVE_BEFORE_COMMIT LEASE VOTE_BY_SWAP
}

check_simulated() {
  step simulation $unhurried npm run suite -- sim --first 4 --seeds 2 --workers 1
  tests simulated $unhurried env CONCLAVE_TEST_SAMPLE=true \
    "${vitest[@]}" --project simulated --testTimeout ${unhurried}000 --hookTimeout ${unhurried}000
}

# Enough to show that bugs can still be planted and found.
check_mutants() {
  step mutants $unhurried npm run suite -- mutants --fixed --workers 1 --part 1/288
}

# All quick tests, and the long ones that are not deferred. Then a few once more, with inline peers.
check_tests() {
  tests quick 1200 npm test --
  # These wait for real timeouts for most of their time, so two workers would leave the cores idle.
  # A project ignores the flag --maxWorkers.
  tests long 1800 env CONCLAVE_TEST_SAMPLE=true VITEST_MAX_WORKERS=4 "${vitest[@]}" --project long
  tests inline 600 "${vitest[@]}" --project inline packages/conclave/test/{ensemble,standalone}.
}

# The package, installed from its tarball.
check_package() {
  step 'install as a user' 900 npm run suite -- install tarball
}

# A pair's rollout from the last release and back, with a kill. Then its locks under faults. Needs root.
check_released() {
  tools "$postgres" "${namespaces[@]}"
  suite 600 CLOUD=postgres pair rollouts-kill-old
  suite 600 CLOUD=postgres locks --short faults-2
}

# Faults of disks and networks, which need root, and the tests with a real PostgreSQL.
check_faults() {
  tools "${for_faults[@]}" "$postgres" "$pgbouncer"
  step faults 600 env CI=true npm run suite -- faults 'shared: killed all'
  step fencing 120 npm run suite -- fencing
  tests database 600 "${vitest[@]}" --project postgres
}

# Real replicas: found through a bucket of MinIO, through PostgreSQL or by DNS, and listed. Needs root and micromamba.
check_replicas() {
  tools "${for_registry[@]}" "$postgres"
  from_conda minio-server
  suite 600 registry --short either-of-two
  suite 300 discovery --short default-rollout
  suite 300 listed --short leader-kills
}

# A service on PostgreSQL keeps its data through the loss of all replicas, new passwords and addresses, and an outage. Needs root.
check_durability() {
  tools "$postgres" "${namespaces[@]}"
  suite 600 CLOUD=postgres losses --short kills
  suite 600 CLOUD=postgres identity pooler
  suite 600 passwords --minutes 0.2 --period 6
  suite 600 outages --short read-only-2
}

# Reads of a map and of a direct map are linearizable under faults. Needs root.
check_leases() {
  tools "$postgres" "${namespaces[@]}"
  suite 600 CLOUD=postgres reads --short three
  suite 600 cache --short
}

# Stop signals, also beside a listener, and rollouts of a web service without options and of a queue's workers. Needs root.
check_shutdown() {
  tools "$postgres" "${namespaces[@]}"
  suite 600 stopping --short interrupt slow
  suite 600 rollouts --short without-options
  suite 600 programs --short close
  suite 600 queue --short rollout
}

# A store of rate limits through a rollout and a lost quorum, and replicas on small disks. Needs root.
check_limits() {
  tools runc:runc mount:mount
  suite 600 stores --short express-rate-limit
  suite 600 memory --minutes 1 rewriting
}

# A client of ZooKeeper.
check_clients() {
  tools "${java[@]}" "$python"
  step compat 900 npm run suite -- compat kazoo kazoo-survives --kills 2
}

# The dashboard in Chromium, and the links of the manual's Markdown.
check_browser() {
  tools chromium:chromium
  step links 300 npm run suite -- manual --links
  step dashboard 480 npm run suite -- dashboard
}
