/** `share()` with other settings than those of the peer that runs in its directory. */
import { cp, symlink } from 'node:fs/promises'
import http, { createServer } from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { share, type ReplicaOptions } from 'conclave'
import { moveBackup } from 'conclave/backup'
import { expect, onTestFinished, test } from 'vitest'
import { adminSocket, SocketFile } from '../../src/platform/socket-file.ts'
import { temporaryFolder } from '../workspace.ts'

const secret = '7be04c1d92a6f3855d0e8b7a41c9f2636e15d8a0b4c7923f'
const next = 'c28f5a91e07d4b63a9f1306c8e5b27d4f03a69c1857be2d4'
const newUrl = async (): Promise<string> => pathToFileURL(await temporaryFolder()).href

/** Starts a peer with shared storage. `outcomeOf` shares its directory, and returns the message of a refusal. */
async function running() {
  const [url, dir] = [await newUrl(), await temporaryFolder()]
  const options = { dir, ensemble: `${url}?name=shop`, secret, listen: { host: '127.0.0.1' } }
  const host = await share(options)
  onTestFinished(() => host.close())
  await (await host.session()).create('/served')
  const outcomeOf = (change: Partial<ReplicaOptions>): Promise<string> =>
    share({ ...options, ...change }).then(
      (peer) => peer.close().then(() => 'accepted'),
      (error: unknown) => `${String((error as NodeJS.ErrnoException).code)}: ${String(error)}`,
    )
  return { url, outcomeOf }
}

test('a reload may change the secret and the settings, but not the service', async () => {
  const [{ url, outcomeOf }, other] = await Promise.all([running(), running()])

  for (const change of [{}, { secret: [next, secret] }, { secret: next }, { ensemble: url }])
    expect(await outcomeOf(change)).toBe('accepted')
  for (const [ensemble, difference] of [
    [`${url}?name=staging`, 'the names differ'],
    [await newUrl(), 'no service has begun'],
    [other.url, 'another service uses the URL'],
    ['127.0.0.1:1,127.0.0.1:2?volumes=true', 'the option ensemble differs'],
  ] as const)
    expect(await outcomeOf({ ensemble })).toMatch(RegExp(`^CONFIG_MISMATCH.*${difference}`))
})

test('another URL is accepted if the peer writes there or has moved there, and not for a copy', async () => {
  const { url, outcomeOf } = await running()
  const [folder, target] = [await temporaryFolder(), await newUrl()]
  const [link, copy] = [join(folder, 'link'), join(folder, 'copy')]
  await symlink(fileURLToPath(url), link, 'junction')
  await cp(fileURLToPath(url), copy, { recursive: true })
  const outcomes = [link, copy].map((path) => outcomeOf({ ensemble: pathToFileURL(path).href }))
  expect(await Promise.all(outcomes)).toEqual([
    'accepted',
    expect.stringMatching(/^CONFIG_MISMATCH.*may be a copy/),
  ])
  await moveBackup(url, target)

  expect(await outcomeOf({ ensemble: target })).toBe('accepted')
})

test('a process with shared storage is refused beside a standalone peer', async () => {
  const dir = await temporaryFolder()
  await using host = await share({ dir, ensemble: 'standalone' })
  await host.ready()

  await expect(share({ dir, ensemble: await newUrl(), secret })).rejects.toThrow(
    "runs with 'standalone'",
  )
})

test('a process that is too old to tell its settings is refused', async () => {
  const dir = await temporaryFolder()
  const older = createServer((_, response) => response.writeHead(404).end())
  const file = new SocketFile(older, join(dir, adminSocket))
  await file.open()
  onTestFinished(() => file.close())

  await expect(share({ dir, ensemble: 'standalone' })).rejects.toThrow(
    'upgrade it to 0.13.0 (commit 820ccabc) first',
  )
})

test('a request for the settings that a mock of node:http refuses leaves no socket open', async () => {
  const dir = await temporaryFolder()
  const host = new SocketFile(createServer(), join(dir, adminSocket))
  await host.open()
  const { request } = http
  onTestFinished(() => {
    http.request = request
    syncBuiltinESMExports()
    host.close()
  })
  const sockets: Socket[] = []
  http.request = ((options: { createConnection(): Socket }) => {
    sockets.push(options.createConnection())
    throw new Error('no requests, please')
  }) as never
  syncBuiltinESMExports()
  await (await share({ dir, ensemble: 'standalone' })).close()

  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true])
})
