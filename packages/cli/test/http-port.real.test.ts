/** The port for HTTP of `conclave serve`: when a file opens it, and what it answers. */
import { createServer, get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { configurationOf } from '../src/configuration/configuration.ts'
import { readFlags } from '../src/configuration/serve-flags.ts'
import { isOwnBrowser } from '../src/http-port.ts'
import { conclave } from './serve-from-sources.ts'
import { roleOf } from './serve-output.ts'
import { folderWith } from './temporary-folder.ts'

const patience = { timeout: 60_000, interval: 100 }

async function configured(lines: readonly string[], flags: readonly string[] = []) {
  const text = ['dataDir=data', 'clientPort=2181', ...lines].join('\n')
  const file = join(await folderWith({ 'zoo.cfg': text }), 'zoo.cfg')
  return configurationOf(await readFlags(['--config', file, ...flags]))
}

describe('the settings admin.* of a zoo.cfg', () => {
  test('open no port unless they ask for one', async () => {
    expect((await configured([])).http).toBeUndefined()
    expect((await configured(['admin.serverAddress=::'])).http).toBeUndefined()
    expect(
      (await configured(['admin.enableServer=false', 'admin.serverPort=1'])).http,
    ).toBeUndefined()
  })

  test('open a port on this machine, or at the given address', async () => {
    const commandPath = '/commands'
    expect((await configured(['admin.enableServer=true'])).http).toEqual({
      host: '127.0.0.1',
      port: 8080,
      commandPath,
    })
    const lines = ['admin.serverPort=9090', 'admin.serverAddress=0.0.0.0', 'admin.commandURL=/c/']
    expect((await configured(lines)).http).toEqual({ host: '::', port: 9090, commandPath: '/c' })
    expect((await configured(lines, ['--http-port', '7000'])).http?.port).toBe(7000)
  })

  test('are refused if they are invalid', async () => {
    await expect(configured(['admin.serverPort=many'])).rejects.toThrow('admin.serverPort is many')
  })
})

test('the dashboard answers only browsers on this machine, by a name that no other site can have', () => {
  for (const host of ['localhost:8080', '127.0.0.1:8080', '[::1]:8080', '[::1]', undefined]) {
    for (const address of ['127.0.0.1', '::1', '::ffff:127.0.0.1']) {
      expect(isOwnBrowser(address, host), `${address} ${String(host)}`).toBe(true)
    }
  }
  expect(isOwnBrowser('10.0.0.7', '10.0.0.1:8080')).toBe(false)
  expect(isOwnBrowser('::ffff:10.0.0.7', 'localhost')).toBe(false)
  expect(isOwnBrowser('127.0.0.1', 'evil.example:8080')).toBe(false)
  expect(isOwnBrowser(undefined, 'localhost')).toBe(false)
})

/** Asks for the dashboard by another name. */
function statusFor(url: string, host: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get(url, { headers: { host } }, (response) => {
      response.resume()
      resolve(response.statusCode)
    }).on('error', reject)
  })
}

test('a server shows the dashboard, answers probes and commands, and starts although the port is taken', async () => {
  const text =
    'dataDir=data\nclientPort=0\nclientPortAddress=127.0.0.1\nadmin.serverPort=1\nadmin.commandURL=/ask'
  const file = join(await folderWith({ 'zoo.cfg': text }), 'zoo.cfg')
  const first = conclave('serve', '--config', file, '--http-port', '0')
  await vi.waitFor(() => expect(roleOf(first)).toBe('leader'), patience)
  const [, url = ''] = /commands at (\S+)/.exec(first.text) ?? []
  const read = async (path: string): Promise<string> => (await fetch(`${url}${path}`)).text()

  expect(await read('/readyz')).toBe('ok\n')
  expect(await read('/metrics')).toContain('conclave_peer_ready{peer="1"} 1')
  expect(JSON.parse(await read('/ask/mntr'))).toMatchObject({ server_state: 'standalone' })
  expect(await read('/?part=main')).toContain('1 of 1 voter, peer 1 leads')
  expect(await read('/?znode=/')).toContain('zookeeper')
  const change = { method: 'POST', headers: { 'conclave-dashboard': 'change' } }
  expect((await fetch(url, change)).status).toBe(403)
  for (const path of ['/', '/v1/sessions', '/ask/dump'])
    expect(await statusFor(url + path, 'evil.example'), path).toBe(403)
  const proxied = { headers: { 'x-forwarded-for': '192.0.2.1' } }
  for (const path of ['/', '/v1/sessions'])
    expect((await fetch(url + path, proxied)).status, path).toBe(403)
  for (const path of ['/readyz', '/metrics', '/ask/ruok'])
    expect(await statusFor(url + path, 'evil.example'), path).toBe(200)
  expect((await fetch(`${url}/v1/handover`, { method: 'POST' })).status).toBe(403)
  first.signal('SIGTERM')
  expect(await first.ended).toBe(0)

  const taken = createServer()
  await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void taken.close())
  const port = String((taken.address() as AddressInfo).port)
  const second = conclave('serve', '--config', file, '--http-port', port)
  await vi.waitFor(() => expect(roleOf(second)).toBe('leader'), patience)
  expect(second.text).toMatch(/ warning no port for HTTP at \S+: .*EADDRINUSE/)
  second.signal('SIGTERM')
  expect(await second.ended).toBe(0)
})
