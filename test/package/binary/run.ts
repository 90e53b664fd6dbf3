/**
 * `npm run suite -- binary`: tests the executable of `npm run build:binary`, alone in an empty folder,
 * without Node in its PATH. First it serves alone. Then three of them lose their leader, once by
 * SIGKILL and once by SIGTERM, but no acknowledged write.
 */
import assert from 'node:assert/strict'
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  truncateSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect, type Session } from 'conclave'
import { ServiceProcess, type Launch } from '../../support/processes/service-process.ts'
import { portOf, roleOf, word } from '../../../packages/cli/test/serve-output.ts'
import { Ensemble } from '../../support/processes/ensemble.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { nowMs, sleep, until } from '../../support/processes/waiting.ts'

const scratch = mkdtempSync(join(tmpdir(), 'conclave-binary-'))
const folder = join(scratch, 'alone')
const binary = join(folder, 'conclave')
/** The whole environment of each process. */
const environment = { PATH: '/nowhere', TMPDIR: join(scratch, 'tmp') }
/** The folder in which the executable puts its native addon. */
const addons = join(environment.TMPDIR, `conclave-${process.getuid?.()}`)
const started: ServiceProcess[] = []
const begunMs = nowMs()

function launchOf(args: readonly string[], env: NodeJS.ProcessEnv = environment): Launch {
  return { command: [binary, ...args], channel: 'text', cwd: folder, env }
}

function conclave(args: readonly string[], env?: NodeJS.ProcessEnv): ServiceProcess {
  const one = new ServiceProcess(launchOf(args, env))
  started.push(one)
  return one
}

function say(line: string): void {
  console.log(`${((nowMs() - begunMs) / 1_000).toFixed(1).padStart(5)} s  ${line}`)
}

async function printsVersionAndHelp(): Promise<void> {
  const expectations = [
    ['--version', 0, /^conclave \d+\.\d+\.\d+\n$/],
    ['--help', 0, /^  serve \[flags\] /m],
  ] as const
  for (const [word, code, text] of expectations) {
    const one = conclave([word], { ...environment, TMPDIR: '/nowhere' })
    assert.equal(await one.ended, code)
    assert.match(one.text, text)
  }
  say('prints its version and its flags')
}

async function hasDatabaseDriver(): Promise<void> {
  const [port = 0] = await freePorts(1)
  const one = conclave(['backups', 'list', `postgres://127.0.0.1:${port}/shop`])
  await one.ended
  assert.match(one.text, /ECONNREFUSED/)
  say('has the driver for PostgreSQL')
}

async function needsNoTemporaryFolder(): Promise<void> {
  const env = { ...environment, TMPDIR: '/nowhere' }
  const dir = join(scratch, 'only-place')
  const one = conclave(['serve', '--port', '0', '--dir', dir], env)
  await until('it serves', () => roleOf(one) === 'leader')
  one.signal('SIGTERM')
  assert.equal(await one.ended, 0)
  const backup = conclave(['backup', join(scratch, 'backup'), '--dir', dir], env)
  assert.equal(await backup.ended, 0, backup.text)
  const nowhere = conclave(['serve', '--port', '0', '--dir', join(binary, 'data')], env)
  assert.equal(await nowhere.ended, 1)
  assert.match(nowhere.text, /^conclave: .*; set TMPDIR to .*\n$/)
  say('needs no place but its directory, and prints an error if it cannot write its addon anywhere')
}

/**
 * The addon exists from an earlier run, but another user may have changed it, or a crash may have
 * cut it.
 */
async function refusesUnsafeAddon(): Promise<void> {
  chmodSync(addons, 0o770)
  const one = conclave(['serve', '--port', '0'])
  assert.equal(await one.ended, 1)
  assert.match(one.text, /^conclave: .*: it is not a folder that only this user can access; /)
  chmodSync(addons, 0o700)
  // The three peers of the next test find an incomplete addon at the same time.
  for (const name of readdirSync(addons)) truncateSync(join(addons, name), 100_000)
  say('loads no addon that others can write')
}

async function servesAlone(): Promise<void> {
  for (const count of [1, 2]) {
    const one = conclave(['serve', '--port', '0', '--words', 'ruok'])
    await until('it serves', () => roleOf(one) === 'leader')
    assert.equal(await word(portOf(one), 'ruok'), 'imok')
    const session = await connect(`zk://127.0.0.1:${portOf(one)}`, { sessionTimeoutMs: 10_000 })
    await session.create('/run-', '', { sequential: true })
    assert.equal((await session.children('/')).length, count + 1)
    await session.close()
    one.signal('SIGTERM')
    assert.equal(await one.ended, 0)
  }
  assert.deepEqual(readdirSync(folder).sort(), ['conclave', 'conclave-data'])
  say('serves alone without any configuration, and keeps its data over a restart')
}

/** Creates znodes below `/w`, one after the other, until `stop`. */
class Writer {
  /** The names of the acknowledged znodes. */
  readonly acknowledged = new Set<string>()
  /** The number of failed calls. They may have been applied. */
  failed = 0
  readonly #done: Promise<void>
  #isStopped = false

  constructor(session: Session) {
    this.#done = this.#write(session)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#done
  }

  async makesProgress(): Promise<void> {
    const count = this.acknowledged.size
    await until('it continues to write', () => this.acknowledged.size >= count + 100)
  }

  async #write(session: Session): Promise<void> {
    for (let count = 0; !this.#isStopped; count += 1) {
      const name = String(count)
      try {
        await session.create(`/w/${name}`)
        this.acknowledged.add(name)
      } catch (error) {
        if (!session.alive.aborted) this.failed += 1
        else throw error
      }
    }
  }
}

function startEnsemble(): Promise<Ensemble> {
  return Ensemble.start({
    parent: scratch,
    launch({ id, dir, clientPort, options }) {
      const members = options.ensemble.map((one) => `${one.id}=${one.host}:${one.port}`).join()
      const place = ['--dir', dir, '--port', String(clientPort)]
      return launchOf(['serve', '--id', String(id), '--ensemble', members, ...place])
    },
    started: (member) => started.push(member.process),
    leads: (member) => roleOf(member.process) === 'leader',
  })
}

async function survivesItsLeaders(): Promise<void> {
  const ensemble = await startEnsemble()
  await ensemble.leader()
  const session = await connect(`zk://${ensemble.servers}`, { sessionTimeoutMs: 10_000 })
  await session.create('/w')
  await session.create('/mine', '', { mode: 'ephemeral' })
  const writer = new Writer(session)
  await writer.makesProgress()

  const killed = await ensemble.leader()
  await killed.kill()
  assert.equal(await killed.process.ended, 'SIGKILL')
  await ensemble.leader()
  await writer.makesProgress()
  say(`peer ${killed.id} was killed as leader; the others continue`)

  await killed.start()
  await until('the killed peer follows again', () => roleOf(killed.process) === 'follower')
  const closed = await ensemble.leader()
  assert.equal(await closed.close(), 0)
  await ensemble.leader()
  await writer.makesProgress()
  await writer.stop()
  say(`it is back; the next leader, peer ${closed.id}, was ended by SIGTERM, with exit code 0`)

  const { acknowledged, failed } = writer
  for (const { id, clientPort } of ensemble.up) {
    await using reader = await connect(`zk://127.0.0.1:${clientPort}`, {
      sessionTimeoutMs: 10_000,
    })
    await reader.sync()
    const there = new Set(await reader.children('/w'))
    const lost = [...acknowledged].filter((name) => !there.has(name))
    assert.deepEqual(lost, [], `peer ${id} lacks acknowledged writes`)
    assert.equal((await reader.get('/mine')).stat.ephemeralOwner, session.id)
  }
  assert.equal(session.alive.aborted, false)
  await session.close()
  assert.deepEqual(await Promise.all(ensemble.up.map((member) => member.close())), [0, 0])
  assert.equal(readdirSync(addons).length, 1)
  say(
    `both other peers have all ${acknowledged.size} acknowledged writes and the session; ${failed} calls failed`,
  )
}

async function run(): Promise<void> {
  mkdirSync(folder)
  mkdirSync(environment.TMPDIR)
  copyFileSync(fileURLToPath(new URL('../../../dist/conclave', import.meta.url)), binary)
  await printsVersionAndHelp()
  await needsNoTemporaryFolder()
  await hasDatabaseDriver()
  await servesAlone()
  await refusesUnsafeAddon()
  await survivesItsLeaders()
}

async function timeOut(): Promise<never> {
  await sleep(50_000)
  throw new Error('the test takes longer than 50 s')
}

let code = 0
try {
  await Promise.race([run(), timeOut()])
} catch (error) {
  code = 1
  console.log(error, started.map(({ text }) => `\n${text}`).join(''))
}
await Promise.all(started.map((one) => one.kill()))
rmSync(scratch, { recursive: true })
process.exit(code)
