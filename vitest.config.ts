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
].map((name) => `packages/conclave/test/${name}{,.long,.deferred}.test.ts`)

/**
 * The suffix of a file says when it runs. `.long` is for tests that take seconds: many peers or processes, many seeds, or real
 * timeouts. `.deferred` is for long tests that CI leaves to `.ci/run hour`, to stay within its budget. `npm run test:long` runs both.
 */
const long = ['{packages/*/test,test}/**/*.{long,deferred}.test.ts']
/** Those that use no real clock. CI runs them beside its other steps. */
const simulated = ['{packages/sim/test,test/simulated}/**/*.{long,deferred}.test.ts']
/** CI sets this variable for each commit. */
const leftOut = process.env['CONCLAVE_TEST_SAMPLE'] === 'true' ? ['**/*.deferred.test.ts'] : []

/** Tests that start Debian's PostgreSQL and PgBouncer. `npx vitest run --project postgres` runs them. */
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
    fsModuleCache: true,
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
