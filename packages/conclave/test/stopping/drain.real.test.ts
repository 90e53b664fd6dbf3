/** The option `drain` of `closeOnSignals`, in a process that gets SIGTERM. */
import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { join, type JoinOptions } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../../test/support/processes/service-process.ts'
import { until } from '../../../../test/support/processes/waiting.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/stopping/draining-program.ts')

async function started(kind: string, isRemote = false): Promise<ServiceProcess> {
  const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
  if (isRemote) await (await openPeer(options)).ready()
  const source = JSON.stringify(isRemote ? `unix:${options.dir}` : options)
  const command = [process.execPath, '--disable-warning=CONCLAVE_STOPPING', program, source, kind]
  const service = new ServiceProcess({ command, channel: 'text' })
  onTestFinished(() => service.kill())
  await until('it listens', () => service.text.includes('port'))
  return service
}

/** Returns a function that sends requests on one keep-alive connection. */
function clientOf(service: ServiceProcess): () => Promise<string> {
  const port = /port (\d+)/.exec(service.text)?.[1]
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  onTestFinished(() => agent.destroy())
  return async () => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ host: '127.0.0.1', port, agent }, resolve).on('error', reject)
    })
    return `${await text(response)}, ${String(response.headers.connection)}`
  }
}

test.each([
  ['a function', false, 0],
  ['a function', true, 0],
  ['an async function', false, 0],
  ['a function that does not wait', false, 0],
  ['a function beside a listener that closes the app', false, 0],
  ['a function beside a listener that closes the app', true, 0],
  ['a listener that exits', false, 143],
  ['a listener that raises the signal again', false, 'SIGTERM'],
  ['only a limit', false, 'SIGTERM'],
])(
  '%s drains requests that take locks, and no run starts (remote: %s)',
  async (kind, isRemote, end) => {
    const service = await started(kind, isRemote)
    const answers = Promise.all([clientOf(service)(), clientOf(service)()])
    await until('both have begun', () => service.text.endsWith('begun\nbegun\n'))
    service.signal('SIGTERM')

    expect(await answers).toEqual(['paid, close', 'paid, close'])
    expect(await service.ended).toBe(end)
    expect(service.text).toMatch(/^port \d+\n(begun\n){2}(the app is closed\n)?$/)
  },
)

test.each([
  ['a function', 0],
  ['a listener that exits', 143],
])('%s does not wait for a connection that has sent nothing', async (kind, end) => {
  const service = await started(kind)
  const unused = connect(Number(/port (\d+)/.exec(service.text)?.[1]), '127.0.0.1')
  onTestFinished(() => void unused.destroy())
  await once(unused, 'connect')
  // The server accepts in order, so it has the first connection when this request begins.
  const answer = clientOf(service)()
  await until('it has begun', () => service.text.endsWith('begun\n'))
  service.signal('SIGTERM')

  expect(await answer).toBe('paid, close')
  expect(await service.ended).toBe(end)
  expect(service.text).toMatch(/^port \d+\nbegun\nthe app is closed\n$/)
})

test.each([
  ['a function that hangs', 'the drain has not ended within 300 ms'],
  ['a function that outlasts the deadline', 'the drain has not ended within 2000 ms'],
  ['a function that throws', 'Error: no server'],
])('with %s, onError is told, and the app closes', async (kind, message) => {
  const service = await started(kind)
  service.signal('SIGTERM')

  expect(await service.ended).toBe(0)
  expect(service.text).toMatch(
    new RegExp(`^port \\d+\ndrain: .*${message}.*\nthe app is closed\n$`),
  )
})

test.each([
  [{ drain: true }, /closeOnSignals.drain is true.*expected a function/],
  [{ drain: 'listener' }, /closeOnSignals.drain is "listener".*expected a function/],
  [{ drainMs: '5s' }, /closeOnSignals.drainMs/],
  [{ drian: () => undefined }, /drian/],
])('join refuses closeOnSignals: %o', async (closeOnSignals, message) => {
  const joining = join('zk://127.0.0.1:1', '/shop', { closeOnSignals } as JoinOptions)

  await expect(joining).rejects.toThrow(message)
})
