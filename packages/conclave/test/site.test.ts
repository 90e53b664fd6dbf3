import { fileURLToPath } from 'node:url'
import { afterEach, expect, test, vi } from 'vitest'
import { archiveOption } from '../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../src/archive/url/postgres-options.ts'
import { siteOf } from '../src/options/site.ts'

afterEach(() => void vi.unstubAllEnvs())

const placeWith = (query: string): PostgresTable =>
  archiveOption(`postgres://db/shop${query}`)!.place as PostgresTable

test.each([
  [{}, '', '', ''],
  [{ NODE_ENV: 'production' }, '', '', ''],
  [{ K_SERVICE: 'shop' }, '', 'cloud-run', ''],
  [{ CLOUD_RUN_JOB: 'import' }, '', 'cloud-run', ''],
  [{ CONTAINER_APP_NAME: 'a', KUBERNETES_SERVICE_HOST: 'b' }, '', 'azure-container-apps', ''],
  [{ DYNO: 'web.1', NODE_ENV: 'development' }, '', '', ''],
  [{ DYNO: 'web.1', CI: 'true' }, '', '', ''],
  [{ DYNO: 'web.1', CI: 'true', NODE_ENV: 'production' }, '', 'heroku', ''],
  [{ K_SERVICE: 'shop', FUNCTIONS_EMULATOR: 'true', NODE_ENV: 'production' }, '', '', ''],
  [{ DYNO: 'web.1' }, '?conclave.site=shop', 'shop', ''],
  [{ DYNO: 'web.1', HEROKU_PR_NUMBER: '17' }, '?conclave.site=shop', 'shop', '17'],
  [{ IS_PULL_REQUEST: 'true', RENDER_GIT_BRANCH: 'fix/a b' }, '', '', 'fix-a-b'],
  [{ RENDER_INSTANCE_ID: 'srv-1', IS_PULL_REQUEST: 'false' }, '', 'render', ''],
])(
  'with %o and "%s", the site is "%s", and the preview "%s"',
  (variables, query, name, preview) => {
    const none = { NODE_ENV: undefined, CI: undefined, KUBERNETES_SERVICE_HOST: undefined }
    for (const [key, value] of Object.entries({ ...none, ...variables })) vi.stubEnv(key, value)

    expect(siteOf(placeWith(query))).toMatchObject({ name, environment: { preview } })
  },
)

test.each([
  [{ RAILWAY_REPLICA_ID: 'r', RAILWAY_ENVIRONMENT_ID: 'e-1' }, 'Railway', 'e-1'],
  [{ RAILWAY_ENVIRONMENT_ID: 'e-1' }, '', ''],
  [{ DYNO: 'worker.1', HEROKU_APP_NAME: 'shop' }, 'Heroku', 'app'],
  [{ DYNO: 'web.1', HEROKU_BRANCH: 'fix/a', NODE_ENV: 'development' }, 'Heroku', 'review-fix-a'],
  [{ HEROKU_BRANCH: 'main' }, '', ''],
])(
  'with %o, "%s" states the environment "%s", despite conclave.site',
  (variables, platform, id) => {
    for (const [key, value] of Object.entries(variables)) vi.stubEnv(key, value)

    expect(siteOf(placeWith('?conclave.site=shop')).environment).toEqual({
      platform,
      id,
      preview: '',
    })
  },
)

test.each(['', 'a%20b', 'a/b/c'])('conclave.movedToSite="%s" is refused', (value) => {
  expect(() => placeWith(`?conclave.movedToSite=${value}`)).toThrow('that a replica prints')
})

test('each cluster of Kubernetes is a site of its own', () => {
  vi.stubEnv('NODE_ENV', 'production').stubEnv('KUBERNETES_SERVICE_HOST', 'cluster.invalid')
  const nameWith = (file: string): string => {
    const url = new URL(`../../../test/support/certificates/${file}`, import.meta.url)
    return siteOf(placeWith(''), fileURLToPath(url)).name
  }

  expect(nameWith('authority.pem')).toMatch(/^kubernetes-[\da-f]{8}$/)
  expect(nameWith('server.pem')).not.toBe(nameWith('authority.pem'))
  expect(nameWith('not-mounted.pem')).toBe('kubernetes')
})

test.each(['', 'a%20b'])('conclave.site="%s" is refused', (site) => {
  expect(() => placeWith(`?conclave.site=${site}`)).toThrow('conclave.site must have 1 to 64')
})
