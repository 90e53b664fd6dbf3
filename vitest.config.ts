/** Which tests run, and how. */
import { defineConfig } from 'vitest/config'

/** Tests use the sources, so they need no build. Node gets these too: with `import`, `require` would load the wrong files. */
const conditions = ['@conclave/source', 'node']

/** The server for `npm run suite -- compat session`. Then only the suite that needs it runs. */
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
].map((name) => `packages/conclave/test/${name}{,.real}.test.ts`)
ofPeers.push('packages/adapters/test/exporters.real.test.ts')

/** The suffix of a test file says what it uses, and is the name of its project. A file without one takes less than a second. */
const suffixes = [
  // Virtual time, for seconds. Every commit gets these.
  'long',
  // Virtual time, for too long for every commit.
  'deferred',
  // Real time: sockets, threads, processes and disks.
  'real',
  // The same with Debian's PostgreSQL and PgBouncer.
  'postgres',
]
const filesWith = (suffix: string): string => `{packages/*/test,test}/**/*.${suffix}.test.ts`

/** The tests in real time that every commit gets: what the simulations take for granted. */
const contracts = [
  'packages/storage/test/suite.real',
  'packages/storage/test/directory/directory.real',
  'packages/net/test/tcp/{tcp-suite,tcp-transport,tcp-tls}.real',
  'packages/conclave/test/conformance/{embedded,connected}.real',
  'packages/conclave/test/stopping/signal-grace.real',
  'packages/conclave/test/archive/postgres/impostors.real',
  'packages/conclave/test/archive/postgres/{object-store,fences}.postgres',
  'packages/cli/test/write-commands.real',
  'test/system/log-thread.real',
].map((name) => `${name}.test.ts`)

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
    fsModuleCache: true,
    // Loading the sources again for each test file took a third of the time. So a test file must
    // not leave a listener, a timer or a changed global.
    isolate: false,
    ...(isInline || server !== undefined
      ? { include: all }
      : {
          projects: [
            { name: 'quick', include: all, exclude: suffixes.map(filesWith) },
            ...suffixes.map((name) => ({ name, include: [filesWith(name)] })),
            { name: 'contracts', include: contracts },
            { name: 'inline', include: ofPeers, env: { CONCLAVE_TEST_THREAD: 'inline' } },
          ].map((test) => ({ extends: true as const, test })),
        }),
  },
})
