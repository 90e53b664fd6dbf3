/** `join` with unset variables, and with its arguments in the wrong place. */
import { existsSync, rmSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { pathToFileURL } from 'node:url'
import { join, type JoinSource } from 'conclave'
import { dashboard } from '@conclave/dashboard'
import { conclave } from '@conclave/adapters/fastify'
import fastify from 'fastify'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { serve } from '../http/http-client.ts'
import { temporaryFolder } from '../workspace.ts'

const unset = { ensemble: undefined, secret: undefined, thread: 'inline' } as const
let dir: string

beforeEach(async () => {
  const project = await temporaryFolder()
  vi.spyOn(process, 'cwd').mockReturnValue(project)
  dir = joinPath(project, '.conclave')
})

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

async function expectRefusal(source: unknown, message: RegExp): Promise<void> {
  await expect(join(source as JoinSource, '/shop')).rejects.toMatchObject({
    code: 'BAD_OPTION',
    message: expect.stringMatching(message) as unknown,
  })
  expect(existsSync(dir)).toBe(false)
}

test('without variables, a service and its client share a peer in .conclave', async () => {
  await using app = await join(unset, '/shop')
  await app.counter('orders').add(2)
  await using client = await join({ ...unset, replica: false }, '/client')
  const session = await client.session()

  expect(existsSync(dir)).toBe(true)
  expect(await session.children('/')).toContain('shop')
})

test.each(['source', 'peer'])('the option %s of an adapter has the same defaults', async (key) => {
  const server = fastify()
  await server.register(conclave, { path: '/shop', [key]: unset })
  await server.conclave.ready()
  await server.close()

  expect(existsSync(dir)).toBe(true)
})

test.each([{}, { id: 1 }, { backup: 'file:///backups/shop' }, { replica: false }])(
  'a missing ensemble is refused in production, beside %o',
  async (more) => {
    vi.stubEnv('NODE_ENV', 'production')
    await expectRefusal({ ...unset, ...more }, /ensemble is undefined.*every job.*ENSEMBLE/)
  },
)

test.each([
  'KUBERNETES_SERVICE_HOST',
  'ECS_CONTAINER_METADATA_URI_V4',
  'FLY_MACHINE_ID',
  'CLOUD_RUN_WORKER_POOL',
  'CONTAINER_APP_JOB_NAME',
])(
  'a missing ensemble is refused beside %s, unless NODE_ENV or CI shows that this is no server',
  async (name) => {
    vi.stubEnv(name, 'set').stubEnv('CI', undefined).stubEnv('NODE_ENV', undefined)
    await expectRefusal(unset, new RegExp(`${name} shows.*every job.*ENSEMBLE`))
    vi.stubEnv('NODE_ENV', 'staging')
    await expectRefusal(unset, /every job/)
    vi.stubEnv('NODE_ENV', 'development')
    await (await join(unset, '/shop')).close()
    vi.stubEnv('NODE_ENV', undefined).stubEnv('CI', 'true')
    await (await join(unset, '/shop')).close()
  },
)

test.each(['', 'false', 'FALSE', '0', 'no', 'off'])(
  'on a platform, CI=%s does not excuse a missing ensemble',
  async (value) => {
    vi.stubEnv('RAILWAY_REPLICA_ID', 'set').stubEnv('CI', value).stubEnv('NODE_ENV', undefined)
    await expectRefusal(unset, /RAILWAY_REPLICA_ID shows.*every job/)
  },
)

test.each([
  [undefined, undefined, 200],
  ['standalone', undefined, 403],
  ['standalone', 'test', 403],
  ['standalone', 'development', 200],
])(
  'with the ensemble %s and NODE_ENV=%s, the dashboard answers a local request with %s',
  async (ensemble, mode, status) => {
    vi.stubEnv('NODE_ENV', mode).stubEnv('CI', 'true')
    await using app = await join({ ...unset, ensemble }, '/shop')
    const ask = await serve(dashboard(app.peer))

    expect((await ask('GET', '/')).status).toBe(status)
  },
)

test.each([undefined, 'standalone'])(
  'a directory that was made with the ensemble %s reaches neither shared storage nor production, until it is adopted',
  async (ensemble) => {
    {
      await using app = await join({ ...unset, ensemble }, '/shop')
      await app.counter('orders').add(2)
    }
    const storage = pathToFileURL(await temporaryFolder()).href
    const alone = { ...unset, ensemble: 'standalone', id: 1 } as const
    const refusal = {
      code: 'CONFIG_MISMATCH',
      message: expect.stringMatching(/data of development.*delete.*rm .*\.development/) as unknown,
    }
    for (const source of [
      { ...alone, backup: storage },
      { ...unset, ensemble: 'postgres://127.0.0.1:1/shop', secret: 'c3'.repeat(32) },
    ])
      await expect(join(source, '/shop')).rejects.toMatchObject(refusal)
    vi.stubEnv('NODE_ENV', 'production')
    await expect(join(alone, '/shop')).rejects.toMatchObject(refusal)
    rmSync(joinPath(dir, '.development'))
    await using adopted = await join(alone, '/shop')

    expect(await adopted.counter('orders').get()).toBe(2)
  },
)

test('a directory that was made with an id is not marked by a later start without variables', async () => {
  await (await join({ ...unset, ensemble: 'standalone', id: 1 }, '/shop')).close()
  await (await join(unset, '/shop')).close()

  expect(existsSync(joinPath(dir, '.development'))).toBe(false)
})

test.each([
  [{ secret: 'only for this test' }, /option secret is set.*ENSEMBLE/],
  [{ backup: 'file:///backups/shop' }, /option backup is set.*ENSEMBLE/],
  [{ id: 2 }, /option id is set.*ENSEMBLE/],
  [{ replica: false }, /no service to reach.*ENSEMBLE/],
  [{ ensemble: '' }, /option ensemble is ""/],
])('a missing ensemble is always refused beside %o', async (more, message) => {
  await expectRefusal({ ...unset, ...more }, message)
})

test('options without the key ensemble are treated like an unset variable', async () => {
  await expectRefusal({ secret: 'only for this test' }, /option secret is set.*ENSEMBLE/)
  await expectRefusal({ ensembel: 'standalone' }, /did you mean ensemble/)
  await using app = await join({ thread: 'inline' } as unknown as JoinSource, '/shop')

  expect(await app.counter('orders').add(2)).toBe(2)
})

test('the promise of a peer does not pass for empty options', async () => {
  const source = new Promise(() => undefined) as unknown as JoinSource

  await expect(join(source, '/shop')).rejects.toThrow(/expected a peer/)
  expect(existsSync(dir)).toBe(false)
})

test('an option of the app among those of the peer is told its place', async () => {
  await expectRefusal({ ...unset, closeOnSignals: true }, /path, \{ closeOnSignals \}\)/)
})

test.each(['postgres://ada:hidden@127.0.0.1/shop', 's3://bucket/shop', 'standalone', undefined])(
  'the source %s is told the right form, without its password',
  async (source) => {
    await expectRefusal(source, /^(?!.*hidden).*join\(\{ ensemble: url, secret \}, path\)/)
  },
)
