/** Runs examples/web-api with the built package and a PostgreSQL of its own, through the failures of its page. Exits with 1 if a check fails. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startPostgres } from '../../support/postgres/postgres-server.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'

interface Replica {
  readonly process: ServiceProcess
  readonly port: number
  readonly peerPort: number
}

const deadlineMs = 120_000
const page = readFileSync('docs/start/web-api.md', 'utf8')
for (const name of ['service', 'api', 'worker']) {
  const code = readFileSync(`examples/web-api/${name}.mjs`, 'utf8').replace(/^.*\n/, '')
  assert.ok(page.includes(code), `the page has ${name}.mjs as it is`)
}

const folder = mkdtempSync(join(tmpdir(), 'conclave-web-api-'))
const postgres = await startPostgres()
const variables = {
  DATABASE_URL: postgres.address,
  SECRET: randomBytes(32).toString('hex'),
  COOKIE_SECRET: 'c'.repeat(32),
}
const started: ServiceProcess[] = []

function run(args: readonly string[], env: NodeJS.ProcessEnv = {}): ServiceProcess {
  const command = [process.execPath, ...args]
  const one = new ServiceProcess({
    command,
    channel: 'text',
    env: { ...process.env, ...variables, ...env },
  })
  started.push(one)
  return one
}

function request({ port }: Replica, line: string, cookie = ''): Promise<Response> {
  const [method = '', path = ''] = line.split(' ')
  return fetch(`http://127.0.0.1:${port}${path}`, { method, headers: { cookie } })
}

async function statusOf(replica: Replica, line: string, cookie?: string): Promise<number> {
  const response = await request(replica, line, cookie)
  await response.text()
  return response.status
}

function answers(replica: Replica, line: string, cookie?: string): Promise<void> {
  const succeeds = async (): Promise<boolean> =>
    (await statusOf(replica, line, cookie).catch(() => 0)) === 200
  return until(`${line} succeeds`, succeeds, deadlineMs)
}

async function startReplica(): Promise<Replica> {
  const [port = 0, peerPort = 0] = await freePorts(2)
  const replica = await launch(port, peerPort)
  await answers(replica, 'GET /readyz')
  return replica
}

async function launch(port: number, peerPort: number): Promise<Replica> {
  const replica = {
    port,
    peerPort,
    process: run(['examples/web-api/api.mjs'], {
      PORT: String(port),
      DATA_DIR: join(folder, String(port)),
      ENSEMBLE: `${postgres.address}?conclave.address=127.0.0.1:${peerPort}`,
    }),
  }
  await answers(replica, 'GET /livez')
  return replica
}

async function logIn(replica: Replica, user: string): Promise<string> {
  const response = await request(replica, `POST /login/${user}`)
  assert.equal(response.status, 204)
  return response.headers.get('set-cookie')?.split(';')[0] ?? ''
}

/** Opens the stream of events. `text` grows with them. */
async function listen(replica: Replica, cookie: string): Promise<{ text: string }> {
  const received = { text: '' }
  const { body } = await request(replica, 'GET /events', cookie)
  const sink = new WritableStream<string>({ write: (part) => void (received.text += part) })
  body
    ?.pipeThrough(new TextDecoderStream())
    .pipeTo(sink)
    .catch(() => undefined)
  return received
}

/** Waits until the members are two voters. */
function paired(): Promise<void> {
  const isPair = async (): Promise<boolean> => {
    const members = run(['dist/main.cjs', 'members', '--json', '--to', postgres.address])
    await members.ended
    return members.text.match(/"role":"\w+"/g)?.join() === '"role":"voter","role":"voter"'
  }
  return until('the replicas are a pair', isPair, deadlineMs)
}

try {
  const misconfigured = run(['examples/web-api/api.mjs'], {
    COOKIE_SECRET: '',
    DATA_DIR: join(folder, 'misconfigured'),
  })
  await until(
    'the missing secret is named',
    () => misconfigured.text.includes('COOKIE_SECRET is not set'),
    deadlineMs,
  )
  assert.equal(await misconfigured.ended, 1)
  console.log('ok: a replica without its cookie secret does not start')

  const worker = run(['examples/web-api/worker.mjs'])
  const [first, second] = await Promise.all([startReplica(), startReplica()])
  const ada = await logIn(first, 'ada')
  assert.deepEqual(await (await request(second, 'GET /me', ada)).json(), { user: 'ada' })
  console.log('ok: the first deploy migrates, and a login works on the other replica')

  const events = await listen(second, ada)
  const clicks = [first, second].map((one) => statusOf(one, 'POST /checkout', ada))
  assert.deepEqual(await Promise.all(clicks), [200, 200])
  const job = ['dist/main.cjs', 'jobs', 'run', 'statements', '--to', postgres.address]
  await until('the job is started', async () => (await run(job).ended) === 0, deadlineMs)
  const messages = ['{"ordered":1}', '{"ordered":2}', '{"orders":2}']
  await until(
    'the events arrive',
    () => messages.every((one) => events.text.includes(one)),
    deadlineMs,
  )
  console.log("ok: orders get the lock, and their events and the worker's reach the browser")

  await paired()
  await first.process.kill()
  await answers(second, 'POST /checkout', ada)
  const third = await startReplica()
  assert.equal(await statusOf(third, 'GET /me', ada), 200)
  console.log('ok: a killed replica costs no login')

  await paired()
  await postgres.stop()
  await second.process.kill()
  const refused = [statusOf(third, 'POST /checkout', ada), statusOf(third, 'POST /login/bob')]
  assert.deepEqual(await Promise.all(refused), [503, 503])
  const restarted = await launch(second.port, second.peerPort)
  await postgres.start()
  // Each replica answers 503 until it has heard of the new leader itself.
  for (const one of [restarted, third]) await answers(one, 'POST /checkout', ada)
  console.log('ok: in an outage requests get 503, and afterwards users are still logged in')

  assert.equal(await statusOf(third, 'POST /logout', ada), 204)
  assert.equal(await statusOf(third, 'GET /me', ada), 401)
  await listen(third, await logIn(third, 'bob'))
  await until(
    'the limit refuses',
    async () => (await statusOf(third, 'GET /me')) === 429,
    deadlineMs,
  )
  for (const one of [worker, third.process]) {
    one.signal('SIGTERM')
    assert.equal(await one.ended, 'SIGTERM')
  }
  assert.doesNotMatch(third.process.text, /drain/)
  console.log('ok: the limit holds, and the processes stop in order beside an open stream')
} catch (error) {
  for (const one of started) console.log(`process ${one.pid}:\n${one.text}`)
  throw error
} finally {
  await Promise.all(started.map((one) => one.kill()))
  await postgres.close()
  rmSync(folder, { recursive: true, force: true })
}
