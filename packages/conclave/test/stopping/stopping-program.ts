/** A service with `closeOnSignals`, for stopping.real.test.ts. Its arguments are a directory and a scenario. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import http2 from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import { join, type CloseOnSignalsOptions } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const [dir = '', kind = '', tls = '{}'] = process.argv.slice(2)
const say = (line: string): boolean => process.stdout.write(`${line}\n`)
const pay = (): Promise<string> => sleep(600).then(() => app.lock('invoice', () => 'paid'))
let server: Server | undefined

/** Handles the signal as Apollo Server and terminus do. */
function framework(drain: () => Promise<unknown>, raised: string | number = 'SIGTERM'): void {
  let stopping: Promise<void> | undefined
  const listener = (): void => {
    stopping ??= drain().then(() => {
      process.off('SIGTERM', listener)
      process.kill(process.pid, raised)
    })
  }
  process.on('SIGTERM', listener)
}

function serve(given: Server): CloseOnSignalsOptions {
  server = given
  return { drain: () => given.close() }
}

function onRequest(
  _: unknown,
  response: { write(text: string): void; end(text: string): void },
): void {
  response.write('begun, ')
  void shutdown.then(pay).then((text) => response.end(text))
}

const scenarios: Record<string, () => CloseOnSignalsOptions> = {
  'at once': () => {
    framework(async () => undefined)
    return {}
  },
  'by its number': () => {
    framework(() => sleep(150), 15)
    return {}
  },
  'after the close': () => {
    framework(() => app.close().then(() => sleep(50)))
    return {}
  },
  'after a drain': () => {
    framework(() => pay().then(say))
    return {}
  },
  'while another framework drains': () => {
    framework(() => sleep(150))
    framework(() => pay().then(say))
    return {}
  },
  'while a function drains': () => {
    framework(() => sleep(150))
    return { drain: () => pay().then(say) }
  },
  'HTTP/1.1': () => serve(createServer(onRequest)),
  'a server that half-closes': () =>
    serve(
      createServer((request, response) => {
        say('begun')
        response.once('finish', () => request.socket.end())
        void shutdown.then(pay).then((text) => response.end(text))
      }),
    ),
  http: () => serve(http2.createServer(onRequest)),
  'listened before join': () => serve(http2.createServer(onRequest)),
  'has a callback, and awaits other work': () => ({
    ...serve(http2.createServer(onRequest)),
    drain: () => (server!.close(() => undefined), sleep(50)),
  }),
  'awaits other work': () => ({
    ...serve(http2.createServer(onRequest).on('close', () => undefined)),
    drain: () => (server!.close(), sleep(50)),
  }),
  'does not await its callback': () => ({
    ...serve(http2.createServer(onRequest)),
    drain: async () => void server!.close(() => undefined),
  }),
  https: () => serve(http2.createSecureServer(JSON.parse(tls) as object, onRequest)),
}

const closeOnSignals = scenarios[kind]!()
const listen = async (): Promise<unknown> =>
  server && once(server.listen(0, '127.0.0.1'), 'listening')
const isEarly = kind === 'listened before join'
if (isEarly) await listen()
const app = await join({ dir, ensemble: 'standalone', thread: 'inline' }, '/shop', {
  closeOnSignals,
  onWait: () => undefined,
  onError: (error, work) => say(`${work}: ${String(error)}`),
})
process.removeAllListeners('warning').on('warning', ({ message }) => {
  if (!message.startsWith('the app stops')) say(message.split(',')[0]!)
})
const shutdown = once(app.shutdownSignal, 'abort')
// As a database pool would.
setInterval(() => undefined, 1_000)
if (!isEarly) await listen()
app.lead('poller', async ({ signal }) => {
  say(`ready ${(server?.address() as AddressInfo | undefined)?.port ?? 0}`)
  await once(signal, 'abort')
  await sleep(300)
  say('resigned')
})
