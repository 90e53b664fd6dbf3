/** A web service with `closeOnSignals`, for drain.real.test.ts. Its arguments are the source of `join` as JSON, and how it stops. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, type CloseOnSignalsOptions, type JoinSource } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const [source = '', kind = ''] = process.argv.slice(2)
const say = (line: unknown): boolean => process.stdout.write(`${String(line)}\n`)
const close = (): unknown => server.close()
const listen = (listener: () => unknown): unknown => process.once('SIGTERM', () => void listener())

const ways: Record<string, () => CloseOnSignalsOptions> = {
  'a function': () => ({ drain: close }),
  'an async function': () => ({ drain: async () => [close()] }),
  'a function that does not wait': () => ({ drain: () => void close() }),
  'a function beside a listener that closes the app': () => {
    listen(() => app.close().then(() => process.exit(0)))
    return { drain: close }
  },
  'a listener that exits': () => {
    listen(() => server.close(() => void app.close().then(() => process.exit(143))))
    return {}
  },
  'a listener that raises the signal again': () => {
    const raise = (): unknown => process.kill(process.pid, 'SIGTERM')
    listen(() => server.close(() => void app.close().then(raise)))
    setInterval(() => undefined, 1_000)
    return {}
  },
  'only a limit': () => ({ graceMs: 60_000 }),
  'a function that hangs': () => ({ drain: () => sleep(600_000), drainMs: 300 }),
  'a function that outlasts the deadline': () => ({
    drain: () => sleep(600_000),
    drainMs: 600_000,
    timeoutMs: 6_000,
  }),
  'a function that throws': () => ({ drain: () => Promise.reject(new Error('no server')) }),
}

const app = await join(JSON.parse(source) as JoinSource, '/shop', {
  closeOnSignals: ways[kind]!(),
  // On a busy machine, a slow start would print a warning.
  onWait: () => undefined,
  onError: (error, work) => say(`${work}: ${String(error)}`),
})
process.once('exit', () => say(`the app is ${app.health().state}`))
const job = app.schedule('report', '0 0 1 1 *', () => say('the job has run'))

/** Takes its lock only after the signal. */
async function pay(): Promise<string> {
  say('begun')
  while (server.listening) await sleep(10)
  await sleep(200)
  await job.runNow()
  return app.lock('invoice', () => sleep(100).then(() => 'paid'))
}

const server = createServer((_, response) => {
  void pay()
    .catch(String)
    .then((text) => response.end(text))
})
server.keepAliveTimeout = 600_000
server.listen(0, '127.0.0.1', () => say(`port ${(server.address() as AddressInfo).port}`))
