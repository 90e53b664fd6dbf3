/** `share()` with other settings than those of the peer that runs in its directory. */
import http, { createServer } from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { share, type ReplicaOptions } from 'conclave'
import { expect, onTestFinished, test } from 'vitest'
import { adminSocket, SocketFile } from '../../src/platform/socket-file.ts'
import { temporaryFolder } from '../workspace.ts'

const [secret, next] = ['a1'.repeat(16), 'b2'.repeat(16)]
const newUrl = async (): Promise<string> => pathToFileURL(await temporaryFolder()).href

async function warningsOf(options: ReplicaOptions): Promise<string> {
  let warnings = ''
  const note = ({ code, message }: NodeJS.ErrnoException): void => {
    if (code === 'CONCLAVE_OTHER_SETTINGS') warnings += message
  }
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  await (await share(options)).close()
  return warnings
}

test('another service is refused, and a reload with new settings is not', async () => {
  const [url, other, dir] = [await newUrl(), await newUrl(), await temporaryFolder()]
  const options = { dir, ensemble: `${url}?name=shop`, secret, listen: { host: '127.0.0.1' } }
  await using host = await share(options)
  await host.ready()

  expect(await warningsOf(options)).toBe('')
  expect(await warningsOf({ ...options, secret: [next, secret] })).toBe('')
  for (const change of [{ ensemble: url }, { ensemble: other }, { secret: next }])
    expect(await warningsOf({ ...options, ...change })).toContain(url)
  for (const change of [{ ensemble: `${url}?name=staging` }, { ensemble: other, secret: next }])
    await expect(share({ ...options, ...change })).rejects.toMatchObject({
      code: 'CONFIG_MISMATCH',
    })
  await (await host.session()).create('/still-served')
})

test('a process with a bucket is told that the running peer is standalone', async () => {
  const dir = await temporaryFolder()
  await using host = await share({ dir, ensemble: 'standalone' })
  await host.ready()

  expect(await warningsOf({ dir, ensemble: await newUrl(), secret })).toContain(
    "runs with 'standalone'",
  )
})

test('a process that is too old to tell its settings is refused', async () => {
  const dir = await temporaryFolder()
  const older = createServer((_, response) => response.writeHead(404).end())
  const file = new SocketFile(older, join(dir, adminSocket))
  await file.open()
  onTestFinished(() => file.close())

  await expect(share({ dir, ensemble: 'standalone' })).rejects.toThrow('upgrade it to 0.10.0 first')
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
