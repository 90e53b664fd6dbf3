/** Where operators see that replicas and clients reach each other only through their database. */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dashboard } from '@conclave/dashboard'
import { appHandler } from 'conclave/http'
import { join } from 'conclave/recipes'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { startPostgres } from '../../../test/support/postgres/postgres-server.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { run } from './captured-screen.ts'
import { folderWith } from './temporary-folder.ts'

const server = await startPostgres()
afterAll(() => server.close())
const secret = 'the secret of this test'
const quiet = { closeOnSignals: false, onError: () => undefined, onWait: () => undefined }

/** Starts replicas at whose addresses nothing listens, in a database of their own. */
async function isolatedService(name: string, count: number) {
  await server.query(`CREATE DATABASE ${name}`)
  const url = `${server.address.replace(/postgres$/, name)}?sslmode=disable`
  const replicas = []
  for (let at = 0; at < count; at += 1) {
    const [dir, [port = 0, published = 0]] = [await folderWith({}), await freePorts(2)]
    const address = `127.0.0.1:${published}`
    const ensemble = `${url}&conclave.site=shop&conclave.address=${address}`
    const listen = { host: '127.0.0.1', port }
    const app = await join({ ensemble, secret, dir, listen, thread: 'inline' }, '/shop', quiet)
    onTestFinished(() => app.close())
    replicas.push({ app, dir, address })
  }
  return { url, replicas }
}

async function pageOf(handler: RequestListener, path: string): Promise<string> {
  await using http = createServer(handler).listen(0, '127.0.0.1')
  await once(http, 'listening')
  const { port } = http.address() as AddressInfo
  return await (await fetch(`http://127.0.0.1:${port}${path}`)).text()
}

test('the metrics, the dashboard, status and doctor show the route', async () => {
  const { url, replicas } = await isolatedService('pair', 2)
  const [{ app, dir }, other] = [replicas[0]!, replicas[1]!]
  const { id } = other.app.peer.status().peer!
  await using client = await join({ ensemble: url, secret, replica: false }, '/shop', quiet)

  expect(await pageOf(appHandler(app), '/metrics')).toMatch(/^conclave_indirect_links\S+ 1$/m)
  expect(await pageOf(appHandler(client), '/metrics')).toMatch(/^conclave_session_indirect\S+ 1$/m)
  const overview = await pageOf(dashboard(app.peer, { authorize: () => true }), '/')
  expect(overview.match(/linked through the database/g)).toHaveLength(1)

  const status = await run(['status', '--dir', dir])
  expect(status.out).toMatch(new RegExp(`link to peer ${id} +through the database`))
  const json: unknown = JSON.parse((await run(['status', '--dir', dir, '--json'])).out)
  expect(json).toMatchObject({ ok: true, indirectPeers: [id] })
  const { out } = await run(['doctor', '--dir', dir])
  expect(out).toMatch(new RegExp(`WARN +routes through the database.*\n.*at ${other.address}, `))
  expect(out).not.toContain('round trip to')
})

test('doctor passes at the site of the service, and explains a refused one', async () => {
  const { url, replicas } = await isolatedService('lone', 1)
  const doctor = (settings: string) => run(['doctor', '--ensemble', url + settings])
  const warning = new RegExp(`WARN +routes through the database.*\n.*at ${replicas[0]!.address}, `)

  const [member, laptop] = [await doctor('&conclave.site=shop'), await doctor('')]
  expect(member).toMatchObject({ code: 0, out: expect.stringMatching(warning) as string })
  expect(laptop.out).toMatch(/FAIL +refusals of this site.*\n.*add conclave.site=shop to its URL/)
  expect(laptop.code).toBe(1)

  vi.stubEnv('HEROKU_PR_NUMBER', '7')
  onTestFinished(() => void vi.unstubAllEnvs())
  const preview = await doctor('&conclave.site=shop')
  expect(preview.out).toMatch(/FAIL +round trip.*\n.*fails too: .*runs in the preview 7/)
})
