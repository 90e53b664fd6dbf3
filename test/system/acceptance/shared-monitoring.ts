/**
 * Probes, metrics, pages and backups of a shared peer that another process runs: one of the last release, and one of this
 * version. Both take turns with this process, and are killed.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { share, type SharedPeer } from 'conclave'
import { inspectBackup } from 'conclave/backup'
import { dashboard } from 'conclave/dashboard'
import { httpHandler } from 'conclave/http'
import { asOneFile } from '../../support/processes/one-file.ts'
import { nodeCommand, ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import type { Program } from './programs.ts'
import { releasedProgram } from './released-program.ts'

const program = 'test/system/acceptance/sharing-process.ts'
const paths = ['/livez', '/readyz', '/v1/backup', '/metrics', '/v1/status', '/commands/ruok', '/']

export const sharedMonitoring: Program = async (_extent, say) => {
  const dir = join(await mkdtemp(join(tmpdir(), 'conclave-')), 'peer')
  const files = { older: await releasedProgram(program), own: await asOneFile(program) }
  const started: ServiceProcess<'place'>[] = []
  const start = async (file: URL): Promise<ServiceProcess<'place'>> => {
    const one = new ServiceProcess<'place'>({ command: nodeCommand(file, dir) })
    started.push(one)
    await one.nextNotice()
    return one
  }
  try {
    let host = await start(files.older)
    for (const [version, next] of [
      ['older', files.own],
      ['own', files.older],
    ] as const) {
      await using peer = await share({ id: 1, dir, ensemble: 'standalone' })
      const count = await askAcrossKill(peer, host)
      say(`${version} version: ${count} answers until the peer ran here after kill -9, all 200`)
      host = await start(next)
      assert.equal(await host.ask('place'), 'elsewhere')
      await peer.close()
      await until('the peer has moved', async () => (await host.ask('place')) === 'here')
    }
  } finally {
    await Promise.all(started.map((one) => one.kill()))
    await rm(join(dir, '..'), { recursive: true, force: true })
  }
}

/** Asks all routes, kills the host, and continues asking until the peer runs here. Returns the number of those answers. */
async function askAcrossKill(peer: SharedPeer, host: ServiceProcess<'place'>): Promise<number> {
  const [routes, pages] = [
    httpHandler(peer, { writable: true }),
    dashboard(peer, { authorize: () => true }),
  ]
  await using server = createServer((request, response) =>
    routes(request, response, () => pages(request, response)),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const ask = async (path: string): Promise<void> => {
    const response = await fetch(
      `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
      { headers: { connection: 'close' }, signal: AbortSignal.timeout(30_000) },
    )
    const body = await response.text()
    assert.equal(response.status, 200, `${path}: ${body}`)
    assert.match(body, path === '/metrics' ? /^conclave_znodes/m : /./)
  }
  await peer.ready()
  await inspectBackup(Readable.from(peer.backup()))
  for (const path of paths) await ask(path)
  await host.kill()
  const counts = await Promise.all(
    paths.map(async (path) => {
      let count = 0
      for (; count === 0 || peer.status().peer?.ready !== true; count += 1) await ask(path)
      return count
    }),
  )
  return counts.reduce((sum, count) => sum + count)
}
