# The long groups. `short_NAME` is what a release needs, and `long_NAME` what `.ci/run NAME` runs, with the machine to itself.
# Some groups have only the short form.

# The short forms share the machine: see lanes.sh. Those on PostgreSQL come first.
readonly computing_groups=(
  all-scenarios all-mutants long-formation long-recipes long-simulation long-channels all-models all-crash-states long-differentials
)
# Each of these fills both cores. A starved database stalls the links of `tunnel`, whose rollouts must fail no call.
readonly lone_groups=(all-tests tunnel)
readonly waiting_groups=(
  postgres outages losses pair queue reads identity stopping kubernetes-bucket kubernetes long-registry long-bucket long-discovery long-acceptance
  all-installs all-released all-faults soak memory hardened stores hosts clouds all-clients examples dashboard binary site
)
# A long form takes at most an hour, and a short one ten minutes, or it has parts that do. Each part passes or fails on its own.
# The function gets the number of its part, and how many there are.
declare -rA parts=(
  [short:all-tests]=3 [long:all-mutants]=4 [long:long-recipes]=4 [long:long-formation]=4 [long:long-acceptance]=3 [long:long-discovery]=4
  [short:tunnel]=2 [long:tunnel]=3 [long:queue]=2
)

# Tests

short_all-scenarios() {
  tests deferred $unhurried \
    env VITEST_MAX_WORKERS=1 "${vitest[@]}" --project deferred --testTimeout ${unhurried}000 --hookTimeout ${unhurried}000
}

# The tests in real time, which wait for most of it. Then some tests of whole peers once more, with inline peers.
short_all-tests() {
  tests "real $1/$2" $hour env VITEST_MAX_WORKERS=4 "${vitest[@]}" --project real --shard "$1/$2"
  (($1 != $2)) || tests inline 600 "${vitest[@]}" --project inline --shard "$(slice 6)"
}

long_all-tests() {
  tests real $((hour * 3 / 4)) "${vitest[@]}" --project real
  tests inline $((hour / 4)) "${vitest[@]}" --project inline
}

# Models, simulations and mutants

short_all-mutants() { step mutants $unhurried npm run suite -- mutants --fixed --workers 1 --part "$(slice 32)"; }
long_all-mutants() { step "mutants $1/$2" $hour npm run suite -- mutants --fixed --part "$1/$2"; }

short_all-models() {
  tools "${compiler[@]}" spin:spin
  step 'two settings, and three rules left out' $unhurried npm run suite -- model database pair SAVE_BEFORE_COMMIT LEASE VOTE_BY_SWAP
  step models $unhurried npm run suite -- model --part "$(slice 24)"
}

long_all-models() {
  tools "${compiler[@]}" spin:spin
  step 'every setting and rule' $((hour / 2)) npm run suite -- model
  step 'longer logs' $((hour / 2)) npm run suite -- model --deep
}

short_long-simulation() { step simulation $unhurried npm run suite -- sim --first $seed --seeds 10 --workers 1; }

long_long-simulation() {
  step simulation $hour npm run suite -- sim --first $seed --seeds 500
  step 'equal traces' 600 npm run suite -- sim --first $seed --seeds 4 --twice
}

# seeds SUITE COUNT PART PARTS: runs one part of COUNT seeds, half of it on each of two cores.
seeds() {
  local count=$(($2 / $4))
  local first=$((($3 - 1) * count + seed)) half=$((count / 2))
  step "$1 from $first" $hour npm run suite -- "$1" --first $first --seeds $half &
  step "$1 from $((first + half))" $hour npm run suite -- "$1" --first $((first + half)) --seeds $((count - half))
  wait $!
}

short_long-recipes() {
  step recipes $unhurried npm run suite -- sim:recipes --first $seed --seeds 1 --session "$(pick 1 embedded socket port leaseless-port)"
  step locks $unhurried npm run suite -- sim:locks --first $seed --seeds 3
  step workflows $unhurried npm run suite -- sim:workflows --first $seed --seeds 10
  step tail $unhurried npm run suite -- sim:tail --first $seed --seeds 6
}

long_long-recipes() {
  seeds sim:recipes 100 "$@"
  seeds sim:locks 1000 "$@"
  seeds sim:workflows 400 "$@"
  seeds sim:tail 200 "$@"
}

short_long-channels() { step channels $unhurried npm run suite -- sim:channels --first $seed --seeds 5; }
long_long-channels() { seeds sim:channels 500 1 1; }

short_long-formation() { step formation $unhurried npm run suite -- sim:formation --first $seed --seeds 2; }

# Each of the four parts runs two kinds side by side. One process gets all seeds of a kind, so that it can demand the rare cases.
long_long-formation() {
  local pairs=('disasters registry' 'routes operations' 'life lags' 'database faults') first second
  local run=(npm run suite -- sim:formation --first $seed --seeds 500 --kind)
  read -r first second <<<"${pairs[$1 - 1]}"
  step "$first" $hour "${run[@]}" "$first" &
  step "$second" $hour "${run[@]}" "$second"
  wait $!
}

short_long-differentials() { step differential $unhurried npm run suite -- differential --seed $seed --programs 100; }

long_long-differentials() {
  tools "${java[@]}"
  step differential $((hour / 2)) npm run suite -- differential --seed $seed
  step 'zookeeper diff' $((hour / 2)) npm run suite -- zookeeper-diff --seed $seed
}

# Faults of disks and networks. They need root.

short_all-crash-states() {
  tools "${compiler[@]}" strace:strace
  step 'crash states' $unhurried npm run suite -- crash-states --short --turn $seed
}

long_all-crash-states() {
  tools "${compiler[@]}" strace:strace
  step 'every crash state' $hour npm run suite -- crash-states
}

short_all-faults() {
  tools "${for_faults[@]}"
  step 'all killed' 600 env CI=true npm run suite -- faults 'shared: killed all'
  step faults 900 env CI=true npm run suite -- faults --seed $seed --part "$(slice 16)"
}

long_all-faults() {
  tools "${for_faults[@]}"
  step 'every fault' $hour env CI=true npm run suite -- faults --seed $seed
}

# Random faults, and fuzzing.
short_soak() {
  tools "${for_faults[@]}"
  step soak 900 env CI=true npm run suite -- faults --soak 1s --seed $seed
  step fuzz 300 npm run suite -- fuzz --frames 5000 --seed $seed
}

long_soak() {
  tools "${for_faults[@]}"
  step soak $((hour * 2 / 3)) env CI=true npm run suite -- faults --soak 30m --seed $seed
  step fuzz 900 npm run suite -- fuzz --seed $seed
  step 'slow clients and floods' 900 npm run suite -- fuzz --scenarios
}

# Replicas with shared storage, each in a network namespace. They need root and micromamba.

for_fleets() {
  tools "${for_registry[@]}" "$postgres" "$pgbouncer"
  from_conda minio-server
}

# The suites of buckets on PostgreSQL, directly and through PgBouncer. Then failovers, restores and moves.
short_postgres() {
  for_fleets
  tests database 900 "${vitest[@]}" --project postgres
  step fencing 120 npm run suite -- fencing
  suite 900 CLOUD=postgres registry --short $(pick 2 {restart,failover,promotion,dump,drop,limit}-{1,2,3}{,-kill} moves-{1,2,3})
  suite 900 CLOUD=pgbouncer registry --short $(pick 1 isolated-majority isolated-alone kills-1-of-1 either-of-two upgrade-1)
}

long_postgres() {
  for_fleets
  local cloud
  for cloud in postgres pgbouncer; do
    suite 600 CLOUD=$cloud bucket --short
    suite 900 CLOUD=$cloud registry --short
  done
  suite $((hour * 3 / 4)) CLOUD=postgres registry
}

# A shared storage that is down, slow or full, under a web service.
short_outages() {
  for_fleets
  tools chromium:chromium
  step dashboard 600 "${source[@]}" test/package/dashboard/outage.ts 20
  suite 900 outages --short read-only-2 \
    $(pick 3 {down,restart,dropped,slow-{500,2000,5000},no-connection,full-pooler,full-disk}-{1,2} bucket-{down,dropped,slow-2000,read-only,full}-2)
}

long_outages() {
  for_fleets
  tools chromium:chromium
  suite $hour outages
  step dashboard 600 "${source[@]}" test/package/dashboard/outage.ts 60
}

# The loss of all replicas, also during moves, and while they keep running with a lock.
short_losses() {
  for_fleets
  suite 600 CLOUD=postgres losses --short kills
  suite 900 CLOUD=postgres losses \
    $(pick 1 owners-{1,2}-{nothing,stopped-successor,killed-successor,new-key,rewind,reset,restore,dump,promotion,move})
}

long_losses() {
  for_fleets
  local cloud
  for cloud in postgres pgbouncer s3; do suite 900 CLOUD=$cloud losses kills; done
  suite 1440 CLOUD=postgres losses
}

# Two replicas: histories under faults, and rollouts from the last release and back with kills.
short_pair() {
  for_fleets
  suite 900 CLOUD="$(pick 1 postgres s3)" pair --short histories $(pick 1 rollouts-kill-{new,old-of-3,new-of-3})
  suite 600 CLOUD=postgres locks --short rollout $(pick 1 faults-{1,2,3})
}

long_pair() {
  for_fleets
  suite 1500 CLOUD=postgres locks
  suite $((hour * 3 / 4)) pair --repeat 3
  suite $((hour / 4)) CLOUD=postgres pair rollouts-kill-{old,new}{,-of-3}
}

# Replicas and a client that talk through their database, directly and through PgBouncer.
short_tunnel() {
  for_fleets
  if (($1 == 1)); then
    suite 900 tunnel --short $(pick 1 rollouts-{postgres,pgbouncer}) $(pick 2 {kills,failover,outage}-{postgres,pgbouncer}) \
      $(pick 1 {upgrade,downgrade}-{postgres,pgbouncer})
  else
    suite 900 tunnel --short scaling-down-pgbouncer $(pick 1 mixed-{postgres,pgbouncer}) $(pick 1 {flapping,one-way}-{postgres,pgbouncer}) \
      $(pick 1 large-data-{postgres,pgbouncer}) $(pick 1 lossy-failover-{postgres,pgbouncer})
  fi
}

long_tunnel() {
  for_fleets
  suite $hour tunnel --part "$1/$2"
}

# A work queue under faults, full in a small container, and with a backlog beyond its memory.
short_queue() {
  for_fleets
  tools runc:runc
  suite 900 queue --short rollout workflows upgrade $(pick 1 faults backlog full-of-{small,large})
}

long_queue() {
  for_fleets
  tools runc:runc
  suite $hour queue --part "$1/$2"
}

# Default reads of a map on one, two and three replicas, under faults and in rollouts. Then those of a direct map.
short_reads() {
  for_fleets
  suite 900 CLOUD=postgres reads --short $(pick 1 two three)
  suite 600 cache --short
}

long_reads() {
  for_fleets
  suite $((hour - 600)) CLOUD=postgres reads --repeat 2
  suite 600 cache
}

# The changes after which a service continues, and the processes that must leave it untouched.
short_identity() {
  for_fleets
  suite 900 CLOUD=postgres identity \
    $(pick 2 pooler user user-after-restart failover declared-failover schema password rotation move copy secret former-url)
  suite 600 passwords --minutes 0.2 --period 6
}

long_identity() {
  for_fleets
  suite 1200 CLOUD=postgres identity
  suite 1200 identity
}

# Replicas that find each other through a bucket of MinIO.
short_long-registry() {
  for_fleets
  suite 900 registry --short either-of-two $(pick 3 isolated-{alone,voter,majority} older-{voter,survivor,leader,followers} interfaces ipv6 \
    revoked-key{,-pair,-alone} move kills-{1-of-1,1-of-2,2-of-2,1-of-3,2-of-3,3-of-3} exits-1-of-{1,2} upgrade-{1,2,3} \
    client-{upgrade,loss} restore{,-after-kill,-while-running} rewind recover-map drill rotate-secret-{1,3} bucket-access)
}

long_long-registry() {
  for_fleets
  tools prometheus:promtool
  suite $hour registry
}

# Shared storage on MinIO and SeaweedFS.
short_long-bucket() {
  from_conda minio-server seaweedfs
  suite 900 S3_SERVER="$(pick 1 minio seaweedfs)" bucket --short stops $(pick 1 kills mistakes rewind contract doctor)
}

long_long-bucket() {
  from_conda minio-server seaweedfs
  suite $((hour * 3 / 4)) bucket
  suite 600 S3_SERVER=seaweedfs bucket --short
  step 'pnpm, Next.js and the executable' 900 "${source[@]}" test/package/install/with-bucket.ts
}

# on_cloud CLOUD PROGRAM…: runs them on an emulator, with no network but loopback.
on_cloud() {
  PATH="$PATH:$scratch/clouds/node_modules/.bin" step "$1" 900 env CLOUD="$1" unshare --net sh -c \
    "ip link set lo up && npm run suite -- bucket --short ${*:2}"
}

for_clouds() {
  tools iproute2:ip util-linux:unshare
  step 'get azurite' 600 npm install --no-save --ignore-scripts --prefix "$scratch/clouds" azurite@3.38.0
  step "Google's failures" 120 unshare --net sh -c "ip link set lo up && ${source[*]} test/system/acceptance/bucket/google-failures.ts"
}

# Azure Blob Storage and Google Cloud Storage. Google's emulator needs a current Go, and takes minutes to compile.
short_clouds() {
  for_clouds
  on_cloud azure contract $(pick 1 kills rewind stops mistakes doctor)
}

long_clouds() {
  for_clouds
  tools golang-go:go
  step 'get fake-gcs-server' 1800 env CGO_ENABLED=0 GOBIN="$scratch/clouds/node_modules/.bin" go install github.com/fsouza/fake-gcs-server@v1.56.1
  local cloud
  for cloud in google azure; do on_cloud $cloud kills rewind stops mistakes contract doctor; done
}

# Other deployments

short_long-acceptance() {
  suite 900 listed --short leader-kills $(pick 2 ensemble-kills damaged-{log,snapshot} torn-log emptied-directory takeover upgrade rollback \
    rolling-restarts blocked-owner partitions)
}

long_long-acceptance() {
  tools "${java[@]}"
  suite $hour listed --part "$1/$2"
}

short_long-discovery() {
  tools "${for_discovery[@]}"
  suite 900 discovery --short former-release $(pick 2 lost-voter swapped-addresses upgrade srv replacements)
}

long_long-discovery() {
  tools "${for_discovery[@]}"
  suite $hour discovery --part "$1/$2"
}

# The manifests on a real control plane, whose programs come from conda-forge. Needs root and micromamba.
kubernetes() {
  tools "${namespaces[@]}" tini:tini openssl:openssl
  from_conda kubernetes-server=1.34 kubernetes-client=1.34 etcd coredns minio-server
  step kubernetes $hour "${source[@]}" test/system/kubernetes/run.ts "$@"
}

short_kubernetes() { kubernetes $(pick 1 drain all-pods-deleted broken-image recreate single); }
long_kubernetes() { kubernetes; }

# The same for the manifest whose replicas find each other in a bucket.
short_kubernetes-bucket() { kubernetes --registry $(pick 1 rollouts-of-{1,2} scaling-1-0-1 forced-deletes-of-2); }
long_kubernetes-bucket() { kubernetes --registry; }

# Recoveries and backups in real containers with a read-only root. Needs root.
short_hardened() {
  tools runc:runc
  step hardened 900 npm run suite -- hardened
}

# Replicas that fill the memory and the disks of real containers. Needs root.
short_memory() {
  tools runc:runc mount:mount
  suite 900 memory --minutes 1 $(pick 1 evicting single rewriting)
}

long_memory() {
  tools runc:runc mount:mount
  suite $hour memory
}

# Applications

short_stopping() {
  tools "$postgres" "${namespaces[@]}"
  suite 900 stopping --short moments interrupt slow
  suite 900 rollouts --short without-options $(pick 1 express fastify nest socket.io apollo terminus http2 sse ws)
  suite 900 programs --short close $(pick 1 no-listener close-and-exit nest fastify-with-grace terminus signal-exit cluster process-1)
}

long_stopping() {
  tools util-linux:unshare "$postgres"
  suite $((hour / 5)) stopping
  suite $((hour / 5)) programs
  suite $((hour * 3 / 5)) rollouts
}

short_stores() {
  step libraries 600 npm run suite -- libraries
  suite 900 stores --short $(pick 2 {express-rate-limit,fastify-rate-limit,nestjs-throttler,express-session,fastify-session} local-{mixed,logout,outage-worker})
}

long_stores() {
  tools redis-server:redis-server
  step libraries 600 npm run suite -- libraries
  suite $hour stores
}

# The examples that no check runs.
short_examples() {
  for_fleets
  tools chromium:chromium
  step demo 240 npm start
  step 'web API' 600 "${source[@]}" test/package/web-api/run.ts
  step 'queue service' 400 "${source[@]}" test/package/queue-service/run.ts
  step chat 300 "${source[@]}" test/package/chat/run.ts
}

# Clients of ZooKeeper, and a comparison with its server.
short_all-clients() {
  tools "${for_clients[@]}"
  step 'zookeeper diff' 360 npm run suite -- zookeeper-diff --requests 1000 --seed $seed
  step clients 900 npm run suite -- compat --kills 2 kazoo kazoo-survives \
    $(pick 2 kazoo-{recipes,shares} java curator{,-shares} zkcli c cli_mt go examples sasl{,-session} {java,curator,zkcli,c,go,node}-survives)
}

long_all-clients() {
  tools "${for_clients[@]}"
  step 'every client' $((hour / 4)) npm run suite -- compat
  step Kafka $((hour / 4)) npm run suite -- compat kafka
  step 'all tests of kazoo' $((hour * 3 / 4)) npm run suite -- kazoo
}

# Releases and packages

short_all-released() {
  tools "$postgres"
  step 'released examples' 1200 "${source[@]}" test/compat/released/run.ts
  step 'stored data' 900 npm run suite -- stored-data --short
}

long_all-released() {
  tools "$postgres"
  step 'released examples' 1200 "${source[@]}" test/compat/released/run.ts
  step 'data of every release' $hour npm run suite -- stored-data
  step 'split keys' 1200 "${source[@]}" test/compat/released/split-keys/run.ts
}

short_all-installs() { step 'two ways to install' 1800 npm run suite -- install tarball $(pick 1 guide tools mounts managers keyv git folder fresh-clone); }
long_all-installs() { step 'every way to install' $hour npm run suite -- install; }

# Other runtimes, Windows under Wine, and development servers.
short_hosts() { step hosts 900 npm run suite -- hosts $(pick 1 node old-node bun deno permission nodemon nitro nest-11); }

long_hosts() {
  tools wine:wine wine64:/usr/lib/wine/wine64
  step hosts $hour npm run suite -- hosts
}

short_binary() {
  step 'build binary' 240 npm run build:binary
  step binary 180 npm run suite -- binary
}

short_dashboard() {
  tools chromium:chromium nginx-light:/usr/sbin/nginx
  step dashboard 900 npm run suite -- dashboard
}

# The manual as a site, in Chromium.
short_site() {
  tools chromium:chromium
  step manual 900 npm run suite -- manual
}
