/** examples/fastify-service.ts as a process. `npm run suite -- stores` has its stores on three replicas. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../support/processes/free-ports.ts'
import { bundled } from '../../support/processes/one-file.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'

test('the service keeps a session, limits, locks, answers probes, and ends on SIGTERM', async () => {
  const DIR = mkdtempSync(join(tmpdir(), 'conclave-fastify-'))
  const [PORT, PROBE_PORT] = (await freePorts(2)).map(String)
  const service = new ServiceProcess({
    command: [process.execPath, await bundled('examples/fastify-service.ts')],
    channel: 'text',
    env: { ...process.env, DIR, PORT, PROBE_PORT, COOKIE_SECRET: 'x'.repeat(32) },
  })
  onTestFinished(() => service.kill().then(() => rmSync(DIR, { recursive: true })))
  const post = (path: string, cookie = ''): Promise<Response> =>
    fetch(`http://127.0.0.1:${PORT}${path}`, { method: 'POST', headers: { cookie } })
  await expect
    .poll(async () => (await fetch(`http://127.0.0.1:${PROBE_PORT}/readyz`)).ok)
    .toBe(true)
  await expect.poll(async () => (await post('/bookings/7')).text()).toMatch(/^booked/)

  const first = await post('/visits')
  const second = await post('/visits', first.headers.get('set-cookie')?.split(';')[0])
  expect([await first.text(), await second.text()]).toEqual(['1', '2'])
  expect(second.headers.get('x-ratelimit-limit')).toBe('100')
  service.signal('SIGTERM')
  expect(await service.ended).toBe('SIGTERM')
})
