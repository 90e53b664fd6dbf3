/**
 * `npm run suite -- kazoo [tests] [--conclave]`: runs the tests of the client kazoo, which start and stop
 * three servers, on `conclave serve` and on Apache ZooKeeper. Each test that Apache ZooKeeper passes must
 * pass here, except those in `differences`. Without names it runs all tests; a name is a file, a class or a
 * test, as `test_client.py::TestReconfig`.
 *
 * `--conclave` leaves out Apache ZooKeeper, which takes most of the time. Then every test must pass, except
 * those in `differences`.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { apacheClassPath } from '../../support/processes/apache-zookeeper.ts'
import { kazooTests } from './kazoo-tests.ts'

interface Outcome {
  readonly test: string
  readonly outcome: 'passed' | 'failed' | 'skipped'
  /** The error of a failed test. */
  readonly text: string
}

/** Tests that fail here and pass on Apache ZooKeeper, with the reason. */
const differences: Readonly<Record<string, string>> = {
  'test_client.py::TestReconfig::test_add_remove_observer':
    'members have one port for peers, so /zookeeper/config shows another port for elections',
}

const here = dirname(fileURLToPath(import.meta.url))
const program = join(here, '../../../packages/cli/dist/main.js')
const folderOfTests = 'kazoo/tests/'

const { values, positionals } = parseArgs({
  options: { conclave: { type: 'boolean', default: false } },
  allowPositionals: true,
})

/** Runs these tests, or all. `servers` are the environment variables that choose the servers. */
async function outcomesOf(
  tests: readonly string[],
  servers: Readonly<Record<string, string>>,
): Promise<Map<string, Outcome>> {
  const { python, packages } = await kazooTests()
  const folder = await mkdtemp(join(tmpdir(), 'conclave-kazoo-'))
  const file = join(folder, 'outcomes')
  const paths = (tests.length === 0 ? [''] : tests).map((test) => `${folderOfTests}${test}`)
  const options = ['-p', 'kazoo_servers', '-p', 'no:cacheprovider', '--rootdir=.', '--timeout=120']
  const child = spawn(python, ['-m', 'pytest', '-q', ...options, ...paths], {
    cwd: packages,
    stdio: 'ignore',
    // A group of its own, so that the servers end with the tests.
    detached: true,
    env: {
      ...process.env,
      // With CI, the tests wait longer and check the versions of kazoo's own pipeline.
      CI: '',
      PYTHONDONTWRITEBYTECODE: '1',
      PYTHONPATH: here,
      OUTCOMES: file,
      ZOOKEEPER_VERSION: '3.9.5',
      // The servers use the next 30 ports, below those that the system picks itself.
      ZOOKEEPER_PORT_OFFSET: String(20_000 + (process.pid % 300) * 30),
      ...servers,
    },
  })
  const end = (): void => endGroup(child.pid)
  process.once('exit', end)
  await once(child, 'exit')
  process.off('exit', end)
  end()
  const lines = (await readFile(file, 'utf8').catch(() => '')).split('\n').filter(Boolean)
  await rm(folder, { recursive: true, force: true })
  const outcomes = lines.map((line) => JSON.parse(line) as Outcome)
  return new Map(outcomes.map((one) => [one.test.slice(folderOfTests.length), one]))
}

function endGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL')
  } catch {
    // All of them have ended.
  }
}

/**
 * Runs the tests, and those that fail a second time: some wait only five seconds for a server that starts
 * again, which a busy machine can exceed.
 */
async function settled(
  name: string,
  servers: Readonly<Record<string, string>>,
): Promise<Map<string, Outcome>> {
  const begunMs = Date.now()
  const outcomes = await outcomesOf(positionals, servers)
  const failed = failedIn(outcomes)
  const again = failed.length === 0 ? [] : await outcomesOf(failed, servers)
  for (const [test, outcome] of again) outcomes.set(test, outcome)
  const counts = ['passed', 'failed', 'skipped'].map((outcome) => {
    const count = [...outcomes.values()].filter((one) => one.outcome === outcome).length
    return `${String(count)} ${outcome}`
  })
  const seconds = Math.round((Date.now() - begunMs) / 1_000)
  console.log(`${name}: ${counts.join(', ')} in ${String(seconds)} s`)
  return outcomes
}

function failedIn(outcomes: ReadonlyMap<string, Outcome>): string[] {
  return [...outcomes].filter(([, { outcome }]) => outcome === 'failed').map(([test]) => test)
}

const ours = await settled('conclave serve', {
  CONCLAVE_COMMAND: JSON.stringify([process.execPath, program, 'serve', '--host', '127.0.0.1']),
  // kazoo wants one, and does not use it.
  ZOOKEEPER_CLASSPATH: 'none',
})
const theirs = values.conclave
  ? new Map<string, Outcome>()
  : await settled('Apache ZooKeeper', { ZOOKEEPER_CLASSPATH: await apacheClassPath('3.9.5') })
const failedThere = failedIn(theirs)
if (failedThere.length > 0) console.log(`fail on Apache ZooKeeper:\n  ${failedThere.join('\n  ')}`)

const wrong = failedIn(ours).filter((test) => {
  const reason = differences[test]
  if (reason !== undefined) console.log(`differs: ${test}: ${reason}`)
  return reason === undefined && !failedThere.includes(test)
})
for (const test of wrong) console.log(`FAILED: ${test}\n${ours.get(test)?.text ?? ''}\n`)
const passedCount = [...ours.values()].filter(({ outcome }) => outcome === 'passed').length
process.exitCode = wrong.length === 0 && passedCount > 0 ? 0 : 1
