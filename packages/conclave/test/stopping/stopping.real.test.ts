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

const program = await bundled('packages/conclave/test/stopping/stopping-program.ts')

async function started(kind: string): Promise<{ service: ServiceProcess; port: number }> {
  const tls = JSON.stringify(certificate('server'))
  const command = [process.execPath, program, await temporaryFolder(), kind, tls]
  const service = new ServiceProcess({ command, channel: 'text' })
  onTestFinished(() => service.kill())
  await until('it is ready', () => service.text.includes('ready'))
  return { service, port: Number(/ready (\d+)/.exec(service.text)?.[1]) }
}

test.each([
  ['at once', [], 'SIGTERM'],
  ['by its number', [], 'SIGTERM'],
  ['after the close', [], 'SIGTERM'],
  ['after a drain', ['paid'], 'SIGTERM'],
  ['while another framework drains', ['paid'], 'SIGTERM'],
  ['while a function drains', ['paid'], 0],
])(
  'a signal that is raised %s ends the process once the app has closed',
  async (kind, drained, end) => {
    const { service } = await started(kind)
    service.signal('SIGTERM')

    expect(await service.ended).toBe(end)
    expect(service.text.trim().split('\n').sort()).toEqual([...drained, 'ready 0', 'resigned'])
  },
)

test('shutdownSignal aborts before the drain, while locks still work', async () => {
  const { service, port } = await started('HTTP/1.1')
  const response = await fetch(`http://127.0.0.1:${port}`)
  service.signal('SIGTERM')

  expect(await response.text()).toBe('begun, paid')
  expect(await service.ended).toBe(0)
  expect(service.text).toBe(`ready ${port}\nresigned\n`)
})

test('a response of the drain invites no further request, because the framework may half-close', async () => {
  const { service, port } = await started('a server that half-closes')
  const agent = new Agent({ keepAlive: true })
  onTestFinished(() => agent.destroy())
  const answered = once(get({ host: '127.0.0.1', port, agent }), 'response')
  await until('it has begun', () => service.text.includes('begun'))
  service.signal('SIGTERM')
  const [response] = (await answered) as [IncomingMessage]

  expect([response.headers.connection, await text(response)]).toEqual(['close', 'paid'])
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
  'listened before join',
  'has a callback, and awaits other work',
  'awaits other work',
  'does not await its callback',
])('an HTTP/2 service that %s waits for the request', async (kind) => {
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
