/** A service without options for its shutdown, for default-signals.real.test.ts. Its arguments are the source of `join` as JSON, and a scenario. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, type JoinSource } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const [source = '', kind = ''] = process.argv.slice(2)
const say = (line: unknown): boolean => process.stdout.write(`${String(line)}\n`)
const pay = (): Promise<string> => sleep(300).then(() => app.lock('invoice', () => 'paid'))

const listeners: Record<string, () => unknown> = {
  'closes its server, and exits': () => server.close(() => process.exit(5)),
  'exits at once': () => process.exit(5),
  throws: () => sleep(10).then(() => Promise.reject(new Error('a bug of the shop'))),
  'closes its server and the app': () => (server.close(), app.close().then(() => process.exit(5))),
  'closes its server, and raises the signal': () =>
    server.close(() => process.kill(process.pid, 'SIGTERM')),
  continues: async () => say(`${await pay()}, ${String(app.shutdownSignal.aborted)}`),
}
const listener = listeners[kind]
if (listener !== undefined) process.once('SIGTERM', () => void listener())

const app = await join(JSON.parse(source) as JoinSource, '/shop', {
  ...(kind === 'off' && { closeOnSignals: false }),
  // On a busy machine, a slow start would print a warning.
  onWait: () => undefined,
  onError: (error, work) => say(`${work}: ${String(error)}`),
})
const shutdown = once(app.shutdownSignal, 'abort')
const server = createServer(({ url }, response) => {
  if (url === '/download') return void response.end(Buffer.alloc(24 << 20))
  response.flushHeaders()
  void shutdown
    .then(pay)
    .catch(String)
    .then((text) => response.end(text))
})
// This stands for a WebSocket, which never ends.
server.on('upgrade', (_, socket) =>
  socket.write('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: chat\r\n\r\n'),
)
await once(server.listen(0, '127.0.0.1'), 'listening')

/** Serves one request from a server of its own, and awaits that server's close. */
async function render(): Promise<void> {
  const own = createServer((_, response) => response.end('rendered'))
  await once(own.listen(0, '127.0.0.1'), 'listening')
  await sleep(100)
  say(await (await fetch(`http://127.0.0.1:${(own.address() as AddressInfo).port}`)).text())
  await once(own.close(), 'close')
}

const job = app.schedule('report', '0 0 1 1 *', async ({ signal }) => {
  say(`port ${(server.address() as AddressInfo).port}`)
  await Promise.race([
    once(signal, 'abort'),
    shutdown.then(() => sleep(kind === 'long job' ? 600_000 : 1_000)),
  ])
  if (kind === 'a job with a server') await render()
  if (signal.aborted) say('aborted')
  signal.throwIfAborted()
  say('finished')
})
await job.runNow()
