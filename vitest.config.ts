/** Which tests run, and how. */
import { defineConfig } from 'vitest/config'

/** Tests use the sources, so they need no build. Node gets these too: with `import`, `require` would load the wrong files. */
const conditions = ['@conclave/source', 'node']

/** The server for `npm run test:compat -- session`. Then only the suite that needs it runs. */
const server = process.env['CONCLAVE_ZOOKEEPER']

/**
 * Tests of whole peers. They run twice: with peers in threads of their own, and on the test's event
 * loop.
 */
const ofPeers = [
  'access',
  'conformance/embedded',
  'ensemble',
  'http/*',
  'metrics/*',
  'read-only-sessions',
  'peer/moved-member',
  'peer/reconfiguration',
  'peer/socket-files',
  'resumed-watches',
  'standalone',
  'tls-ensemble',
  'weighted-ensemble',
  'zookeeper/zookeeper-ensemble',
  'zookeeper/zookeeper-follower',
].map((name) => `packages/conclave/test/${name}{,.long}.test.ts`)

/**
 * Slow files without the suffix `.long`, and one that needs the history of the clone. They keep their names, by which mutants
 * find them. A new slow file takes the suffix instead. `npm test` must stay at about a minute, and keep tests of every package and recipe.
 */
const slow = [
  'packages/cli/test/{access-commands,documented-settings,dump-commands,ensemble-commands}',
  'packages/cli/test/{maps-command,owner-commands,trust-store,write-commands,zookeeper-data}',
  'packages/conclave/test/{caller-stack,credentials,operating-jobs,operating-stores}',
  'packages/conclave/test/{read-only-sessions,required-auth,secrets,shared-monitoring,waits}',
  'packages/conclave/test/adapters/{fastify,nest,node-cron,shutdown-signal,socket-io}',
  'packages/conclave/test/client/crowd',
  'packages/conclave/test/conformance/embedded',
  'packages/conclave/test/driver/{driver,snapshot-repair}',
  'packages/conclave/test/import/import',
  'packages/conclave/test/options/weak-credentials',
  'packages/conclave/test/platform/{cluster,emitter,heap-compaction}',
  'packages/conclave/test/recipes/mistakes',
  'packages/conclave/test/remote/{connect,large-subtree,one-shot-watches,reconnection}',
  'packages/conclave/test/session/session-quotas',
  'packages/conclave/test/testing/{bucket,closing-leader,freed,history,long-times,misuse,replace-all}',
  'packages/conclave/test/testing/{service,standstill,verbs,virtual-time}',
  'packages/core/test/access/long-lists',
  'packages/core/test/state/{replica-builder,replica-model,walks}',
  'packages/core/test/tree/{checkpoint,data-pool,reused-memory}',
  'packages/core/test/zab/checkpoints',
  'packages/net/test/codec/{codec,forwarded-requests}',
  'packages/net/test/handshake/handshake',
  'packages/net/test/memory/memory-transport',
  'packages/net/test/relay/frames',
  'packages/net/test/tcp/{dialling,tcp-hostile,tcp-suite,tcp-tls,tcp-transport}',
  'packages/recipes/test/{election,overview}',
  'packages/recipes/test/app/{call-options,costs,join,prompt-errors,read-timeouts,thrown-values}',
  'packages/recipes/test/app/work-problems',
  'packages/recipes/test/group/app-members',
  'packages/recipes/test/jobs/{job-runs,jobs,lost-runs,removed-job,schedule}',
  'packages/recipes/test/jobs/stored-schedules/{as-jobs,schedules,sharing}',
  'packages/recipes/test/jobs/times/scheduled-times',
  'packages/recipes/test/lock/{app-locks,deleted-znodes,lock-endings,next-owner}',
  'packages/recipes/test/partitions/partitions',
  'packages/recipes/test/shutdown/{deploys,shutdown-times,stopping,unanswered-close}',
  'packages/recipes/test/table/{full-tables,limiter,map,map-eviction,map-keys,table-upkeep}',
  'packages/recipes/test/topic/{channels,direct-channels,retention,topic}',
  'packages/recipes/test/value/{fair-writes,large-value,value}',
  'test/simulated/simulator/test/faults/overlapping-faults',
  'test/simulated/simulator/test/histories/{black-box-properties,replay-properties}',
  'packages/storage/test/backup/backup-file',
  'packages/storage/test/codec/page-codec',
  'packages/storage/test/wal/{crash,recovery}',
  'packages/zookeeper/test/records',
  'test/package/adapters/{crowded-sessions,fresh-sessions,keyv-calls,session-redirects,socket-io-failures,socket-io-requests}',
  'test/package/async-context',
  'test/package/examples/{hocuspocus,libraries}',
  'test/package/lazy-engine',
  'test/package/examples/recipes/{documents,members,once-and-schedule,session-stores,takeover}',
  'test/repository/{ci-inputs,imports,monitoring-doc,printed-pages}',
  'test/simulated/recipes/{shared-rounds,wire-sessions,writing-calls}',
].map((name) => `${name}.test.ts`)

/** Those, and tests that take seconds each: many peers or processes, many seeds, or real timeouts. `npm run test:long` runs them. */
const long = ['{packages/*/test,test}/**/*.long.test.ts', ...slow]
/** Long tests that use no real clock. CI runs them beside its other steps. */
const simulated = ['{packages/sim/test,test/simulated}/**/*.long.test.ts']

/**
 * The long tests that CI leaves to the groups `all-tests` and `all-scenarios`, to stay within its budget. Every folder keeps
 * at least one file for each commit, and a new file runs for each commit until it is listed here.
 */
const deferred = [
  'packages/cli/test/{backup-commands,directory-commands,doctor-command,http-port,jobs-command,program-processes}',
  'packages/cli/test/{protected-port,restore-map,restore-service,serve-discovery,serve-life,serve-tls,service-status}',
  'packages/cli/test/{mistaken-urls,timeouts}',
  'packages/conclave/test/{aborted-signals,busy-directory,fake-timers,weighted-ensemble}',
  'packages/conclave/test/archive/clouds/{azure-directories,credentials}',
  'packages/conclave/test/backup/{corrupt-snapshot,dead-address,directory,dump,exit,folder,lost-writes,moved-recipes}',
  'packages/conclave/test/backup/{interruptions,move,partly-restored,remedies,rising-tokens,round-trips,topic-readers}',
  'packages/conclave/test/client/{failures,latest-reads,monitoring,recipes,replacements}',
  'packages/conclave/test/dashboard/{dashboard,discovery,pair,search-and-labels,tree-reader,whole-ensemble}',
  'packages/conclave/test/discovery/{adapters,ensemble,pause-warnings,recover-running,recover,standalone-in-production}',
  'packages/conclave/test/durable/{durable-jobs,sessions}',
  'packages/conclave/test/http/{backup-route,commands,foreign-change,metrics,tool-routes}',
  'packages/conclave/test/peer/{earlier-sessions,full-memory,moved-member,reconfiguration,reports,socket-files}',
  'packages/conclave/test/peer/wildcard-address',
  'packages/conclave/test/recipes/over-the-wire',
  'packages/conclave/test/share/{closed-peer,drain,next-holder,other-service,owned-peer,signal-grace,signal-listeners}',
  'packages/conclave/test/share/{stopping,turn}',
  'packages/conclave/test/thread/{application-sessions,blocked-application,busy-directory,call-names}',
  'packages/conclave/test/thread/{diagnostics-relay,large-snapshot,odd-options,packed-errors,shared-state,thread-host}',
  'packages/conclave/test/thread/{thread-life,thread-peer,thread-state,watches-in-time}',
  'packages/conclave/test/zookeeper/{counted-writes,zookeeper-ensemble,zookeeper-follower,zookeeper-limits}',
  'packages/conclave/test/zookeeper/{zookeeper-moves,zookeeper-oddities,zookeeper-order,zookeeper-outstanding}',
  'packages/conclave/test/zookeeper/{zookeeper-port,zookeeper-read-only,zookeeper-reconfig,zookeeper-tls}',
  'packages/conclave/test/zookeeper/{zookeeper-watches,zookeeper-words}',
  'packages/recipes/test/limiter/limiter-checkpoints',
  'test/simulated/simulator/test/runner/shrink',
  'packages/storage/test/directory/{former-owner,moved-directory,one-owner,system-files}',
  'packages/storage/test/snapshot/{database-lock,kept-addon,keyspace,level-compactor,level-manifest,level-reader}',
  'packages/storage/test/snapshot/{level-rebuild,missing-addon,received-snapshot,snapshot-transfer,split-keys}',
  'packages/storage/test/snapshot/thread-reader',
  'packages/storage/test/store/{reader-thread,replaced-store,store-install,store-rot}',
  'test/compat/released/{released-bucket,secret,shared-work,socket-io,stores}',
  'test/package/adapters/{local-sessions,socket-io-recovery}',
  'test/package/examples/{fastify-service,security,sessions}',
  'test/package/examples/recipes/rate-limit-stores',
  'test/simulated/differential/resending',
  'test/simulated/formation/{disks,introductions,starvation,votes}',
  'test/simulated/formation/archive/{corrupt-successor,rules,strangers}',
  'test/simulated/formation/recovery/{interruptions,restarts}',
  'test/simulated/formation/registry/{cautions,discovery,identity,log,waits}',
  'test/simulated/recipes/{contract,time-limits}',
  'test/simulated/simulation/command',
  'test/system/{direct-flood,discovery-commands,salvage-command,text,too-old}',
].map((name) => `${name}.long.test.ts`)
/** CI sets this variable for each commit. */
const leftOut = process.env['CONCLAVE_TEST_SAMPLE'] === 'true' ? deferred : []

/** Tests that start Debian's PostgreSQL and PgBouncer. `npm run test:postgres` runs them. */
const postgres = ['{packages/*/test,test}/**/*.postgres.test.ts']

const all =
  server === undefined
    ? ['packages/*/test/**/*.test.ts', 'test/**/*.test.ts']
    : ['test/compat/*.suite.ts']

/** Whether every peer of this run is inline. */
const isInline = process.env['CONCLAVE_TEST_THREAD'] === 'inline'

/**
 * The only time limit of tests and hooks. It ends a hang and measures nothing: a test that computes for some seconds takes
 * ten times as long on a busy machine.
 */
const hangMs = 240_000

export default defineConfig({
  resolve: { conditions },
  ssr: { resolve: { conditions, externalConditions: conditions } },
  test: {
    pool: 'forks',
    maxWorkers: 2,
    testTimeout: hangMs,
    hookTimeout: hangMs,
    expect: { poll: { timeout: 60_000 } },
    // Keeps the transformed sources in node_modules, by their content: a run starts 10 to 30 s sooner.
    experimental: { fsModuleCache: true },
    // Loading the sources again for each test file took a third of the time. So a test file must
    // not leave a listener, a timer or a changed global.
    isolate: false,
    ...(isInline || server !== undefined
      ? { include: all }
      : {
          projects: [
            {
              extends: true,
              test: { name: 'quick', include: all, exclude: [...long, ...postgres] },
            },
            {
              extends: true,
              test: { name: 'long', include: long, exclude: [...simulated, ...leftOut] },
            },
            { extends: true, test: { name: 'simulated', include: simulated, exclude: leftOut } },
            { extends: true, test: { name: 'postgres', include: postgres } },
            {
              extends: true,
              test: { name: 'inline', include: ofPeers, env: { CONCLAVE_TEST_THREAD: 'inline' } },
            },
          ],
        }),
  },
})
