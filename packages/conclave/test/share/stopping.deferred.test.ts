/** `closeOnSignals` beside frameworks that raise the signal again, and connections that never become idle. */
import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect } from 'node:http2'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../../test/support/processes/service-process.ts'
import { until } from '../../../../test/support/processes/waiting.ts'
import { authority, certificate } from '../certificates.ts'
import { temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/share/stopping-program.ts')

async function started(kind: string): Promise<{ service: ServiceProcess; port: number }> {
  const tls = JSON.stringify(certificate('server'))
  const command = [process.execPath, program, await temporaryFolder(), kind, tls]
  const service = new ServiceProcess({ command, channel: 'text' })
  onTestFinished(() => service.kill())
  await until('it is ready', () => service.text.includes('ready'))
  return { service, port: Number(/ready (\d+)/.exec(service.text)?.[1]) }
}

test.each([
  ['by its number', ''],
  ['after the close', ''],
  ['after a drain', 'paid\n'],
  ['while another framework drains', 'paid\n'],
  ['while a function drains', 'paid\n'],
])('a signal that is raised %s ends the process once the app has closed', async (kind, drained) => {
  const { service } = await started(kind)
  service.signal('SIGTERM')

  expect(await service.ended).toBe(143)
  expect(service.text).toBe(`ready 0\n${drained}resigned\n`)
})

test.each([
  ['at once', 'resigned\n'],
  [
    'at once, while a `once` listener drains',
    'paid\nresigned\nflushed\nthe process still runs 10000 ms after its stop signal\n',
  ],
  [
    'at once, while a `once` listener has a long job',
    'resigned\nfinished\nthe process still runs 14000 ms after its stop signal\n',
  ],
])('a signal that is raised %s cuts no work, and the process ends with 0', async (kind, said) => {
  const { service } = await started(kind)
  service.signal('SIGTERM')

  expect([await service.ended, service.text]).toEqual([0, `ready 0\n${said}`])
})

test('a second signal from outside ends the process, even if the listener is gone', async () => {
  const { service } = await started('a listener that hangs')
  service.signal('SIGTERM')
  await until('it drains', () => service.text.includes('draining'))
  service.signal('SIGTERM')

  expect(await service.ended).toBe(143)
  expect(service.text).toBe('ready 0\ndraining\n')
})

test('shutdownSignal aborts before the drain, while locks still work', async () => {
  const { service, port } = await started('HTTP/1.1')
  const response = await fetch(`http://127.0.0.1:${port}`)
  service.signal('SIGTERM')

  expect(await response.text()).toBe('begun, paid')
  expect(await service.ended).toBe(0)
  expect(service.text).toBe(`ready ${port}\nresigned\n`)
})

test('a drain answers the request after a keep-alive response, even if the framework half-closes', async () => {
  const { service, port } = await started('a server that half-closes')
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  onTestFinished(() => agent.destroy())
  const send = async (): Promise<IncomingMessage> =>
    (await once(get({ host: '127.0.0.1', port, agent }), 'response'))[0] as IncomingMessage
  const first = await send()
  service.signal('SIGTERM')

  expect(await Promise.all([text(first), send().then(text)])).toEqual([
    'begun, paid',
    'begun, paid',
  ])
  expect(await service.ended).toBe(0)
})

test.each(['http', 'https'])(
  'a drain ends unused and busy HTTP/2 sessions over %s',
  async (scheme) => {
    const { service, port } = await started(scheme)
    const open = async () => {
      const session = connect(`${scheme}://127.0.0.1:${port}`, { ca: authority })
      onTestFinished(() => session.destroy())
      await once(session, 'remoteSettings')
      return session
    }
    // The first session of a server is found in another way than the later ones.
    await open()
    const busy = await open()
    const stream = busy.request()
    await once(stream, 'response')
    service.signal('SIGTERM')

    expect(await text(stream)).toBe('begun, paid')
    expect(await service.ended).toBe(0)
    expect(service.text).toBe(`ready ${port}\nresigned\n`)
  },
)

test.each([
  'has a callback, and awaits other work',
  'awaits other work',
  'does not await its callback',
])('an HTTP/2 drain that %s waits for the request', async (kind) => {
  const { service, port } = await started(kind)
  const session = connect(`http://127.0.0.1:${port}`).on('error', () => undefined)
  onTestFinished(() => session.destroy())
  let received = ''
  const stream = session.request().on('error', () => undefined)
  stream.on('data', (part) => (received += String(part)))
  await once(stream, 'response')
  service.signal('SIGTERM')
  await new Promise((resolve) => stream.once('close', resolve))

  expect([await service.ended, received]).toEqual([0, 'begun, paid'])
  expect(service.text).toBe(`ready ${port}\nresigned\n`)
})
