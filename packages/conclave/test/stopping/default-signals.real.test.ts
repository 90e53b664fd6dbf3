/** What a stop signal does to a service with a request and a job in progress, if `join` has no `closeOnSignals`. */
import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { buffer, text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../../test/support/processes/service-process.ts'
import { atTerminal } from '../../../../test/support/processes/terminal.ts'
import { sleep, until } from '../../../../test/support/processes/waiting.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/stopping/default-program.ts')
const lateProgram = await bundled('packages/conclave/test/stopping/late-join-program.ts')
const earlyProgram = await bundled('packages/conclave/test/stopping/early-server-program.ts')

async function started(kind: string, peer = 'inline', env = {}, hasTerminal = false) {
  const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
  if (peer === 'remote') await (await openPeer(options)).ready()
  const source = peer === 'remote' ? `unix:${options.dir}` : { ...options, thread: 'inline' }
  const command = [process.execPath, program, JSON.stringify(source), kind]
  const service = new ServiceProcess({
    // A group of its own has no terminal, even if the tests have one.
    ...(hasTerminal ? { command: [...atTerminal, ...command] } : { command, isGroup: true }),
    channel: 'text',
    env: { ...process.env, ...env },
  })
  onTestFinished(() => service.kill())
  await until('its job runs', () => service.text.includes('port'))
  const url = `http://127.0.0.1:${/port (\d+)/.exec(service.text)?.[1]}`
  /** The program's own lines after the first. */
  const said = (): string[] =>
    service.text
      .split('\n')
      .slice(1)
      .filter((line) => /^[a-z]/.test(line))
  return { service, url, said }
}

test.each([
  ['no listener', 'inline', 'SIGTERM'],
  ['no listener', 'remote', 'SIGTERM'],
  ['closes its server, and exits', 'inline', 5],
  ['closes its server and the app', 'remote', 5],
  ['closes its server, and raises the signal', 'inline', 'SIGTERM'],
])('after SIGTERM, the request and the job finish: %s, %s', async (kind, peer, end) => {
  const { service, url, said } = await started(kind, peer)
  const response = await fetch(url)
  service.signal('SIGTERM')

  expect(await response.text()).toBe('paid')
  expect([await service.ended, said()]).toEqual([end, ['finished']])
})

test.each([
  ['at a terminal aborts the job', {}, true, 'aborted'],
  ['without a terminal lets the job finish', {}, false, 'finished'],
  ['from PM2 at a terminal lets the job finish', { pm_id: '0' }, true, 'finished'],
])('SIGINT %s, and no WebSocket delays the end', async (_, env, hasTerminal, outcome) => {
  const { service, url, said } = await started('no listener', 'inline', env, hasTerminal)
  const upgrade = get(url, { headers: { connection: 'upgrade', upgrade: 'chat' } })
  const [, socket] = (await once(upgrade, 'upgrade')) as [unknown, NodeJS.Socket]
  socket.on('error', () => undefined)
  service.signal('SIGINT')

  expect([await service.ended, said()]).toEqual(['SIGINT', [outcome]])
})

test('a request finishes on a connection that is older than the call of join', async () => {
  const command = [process.execPath, lateProgram, await temporaryFolder()]
  const service = new ServiceProcess({ command, channel: 'text' })
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  onTestFinished(() => (agent.destroy(), service.kill()))
  await until('it listens', () => service.text.includes('port'))
  const url = `http://127.0.0.1:${/port (\d+)/.exec(service.text)?.[1]}`
  const ask = () => new Promise<IncomingMessage>((resolve) => get(url, { agent }, resolve))
  expect(await text(await ask())).toBe('joined')
  const response = await ask()
  service.signal('SIGTERM')

  expect([await text(response), await service.ended]).toEqual(['paid', 'SIGTERM'])
})

test('a download that is still being sent arrives whole', async () => {
  const { service, url, said } = await started('no listener')
  const [response] = (await once(get(`${url}/download`), 'response')) as [IncomingMessage]
  service.signal('SIGTERM')
  await until('the job has finished', () => said().includes('finished'))

  expect([(await buffer(response)).length, await service.ended]).toEqual([24 << 20, 'SIGTERM'])
})

test('a job can open and close a server of its own in its grace period', async () => {
  const { service, said } = await started('a job with a server')
  service.signal('SIGTERM')

  expect([await service.ended, said()]).toEqual(['SIGTERM', ['rendered', 'finished']])
})

test('the close of a server that is older than join, and has had no connection, waits for the job', async () => {
  const command = [process.execPath, earlyProgram, await temporaryFolder()]
  const service = new ServiceProcess({ command, channel: 'text' })
  onTestFinished(() => service.kill())

  expect([await service.ended, service.text]).toEqual([5, expect.stringMatching(/^finished$/m)])
})

test('a shutdown names the job that it waits for, ignores a second SIGTERM, and ends at Ctrl-C', async () => {
  const { service, url } = await started('long job', 'inline', {}, true)
  service.signal('SIGTERM')
  await until('it says why', () => /CONCLAVE_STOPPING.*SIGTERM.*schedule report/.test(service.text))
  await until('it accepts no connection', () =>
    fetch(url).then(
      () => false,
      () => true,
    ),
  )
  service.signal('SIGTERM')
  await sleep(1_000)
  expect(service.isUp).toBe(true)
  service.signal('SIGINT')

  expect(await service.ended).toBe('SIGINT')
})

test('without a terminal, a repeated SIGINT does not cut the job short', async () => {
  const { service } = await started('long job')
  const repeating = setInterval(() => service.signal('SIGINT'), 200)
  onTestFinished(() => clearInterval(repeating))
  await until('it says why', () => /CONCLAVE_STOPPING.*SIGINT.*schedule report/.test(service.text))

  expect(service.isUp).toBe(true)
})

test('an exit in a listener is real, and a warning names the job that it cuts', async () => {
  const { service, said } = await started('exits at once')
  service.signal('SIGTERM')

  expect([await service.ended, said()]).toEqual([5, []])
  expect(service.text).toMatch(/CONCLAVE_CLOSE_FAILED.*exits before the end of schedule report/)
})

test('an uncaught error beside a listener ends the process as it would without Conclave', async () => {
  const { service } = await started('throws')
  service.signal('SIGTERM')

  expect([await service.ended, service.text]).toEqual([1, expect.stringContaining('Error: a bug')])
})

test('a listener that continues is named, and keeps the app and the server until a signal without a listener', async () => {
  const { service, url, said } = await started('continues')
  service.signal('SIGTERM')
  await until('it says why', () => /CONCLAVE_STOPPING.*another listener/.test(service.text))
  const response = await fetch(url)
  service.signal('SIGTERM')

  expect(await response.text()).toBe('paid')
  expect([await service.ended, said().sort()]).toEqual(['SIGTERM', ['finished', 'paid, true']])
})

test('with closeOnSignals: false, the signal ends the process at once', async () => {
  const { service, said } = await started('off')
  service.signal('SIGTERM')

  expect([await service.ended, said()]).toEqual(['SIGTERM', []])
})
