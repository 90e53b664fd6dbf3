/** `conclave serve` with TLS, configured by a `zoo.cfg`, a JSON file or flags; and new certificates. */
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { expect, test, vi } from 'vitest'
import { configurationOf } from '../src/configuration/configuration.ts'
import { readFlags } from '../src/configuration/serve-flags.ts'
import { conclave } from './serve-from-sources.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import type { ServiceProcess } from '../../../test/support/processes/service-process.ts'
import { portOf, roleOf, word } from './serve-output.ts'
import { folderWith } from './temporary-folder.ts'

const patience = { timeout: 60_000, interval: 100 }

/** Reads a certificate or key for tests. */
function pem(name: string): string {
  const file = new URL(`../../../test/support/certificates/${name}.pem`, import.meta.url)
  return readFileSync(fileURLToPath(file), 'utf8')
}

const store = (name: string): string => pem(`${name}-key`) + pem(name)

/** Connects to a port and returns the name in its certificate. */
function nameAt(port: number): Promise<string> {
  const client = { cert: pem('client'), key: pem('client-key'), ca: pem('authority') }
  return new Promise((resolve, reject) => {
    const socket = connect({ port, host: '127.0.0.1', ...client }, () => {
      resolve(socket.getPeerX509Certificate()?.subject.split('CN=')[1] ?? '')
      socket.destroy()
    })
    socket.once('error', reject)
  })
}

/** Returns the TLS port for clients, from the log. */
function securePort({ text }: ServiceProcess): number {
  return Number(/:(\d+) over TLS;/.exec(text)?.[1] ?? 0)
}

test('uses the PEM files of a zoo.cfg, and reads them again on SIGHUP', async () => {
  const cfg = `dataDir=data
secureClientPort=0
secureClientPortAddress=127.0.0.1
ssl.keyStore.location=server.pem
ssl.trustStore.location=authority.pem
ssl.trustStore.type=PEM
`
  const files = {
    'zoo.cfg': cfg,
    'server.pem': store('server'),
    'authority.pem': pem('authority'),
  }
  const folder = await folderWith(files)
  const one = conclave('serve', '--config', join(folder, 'zoo.cfg'))
  await vi.waitFor(() => expect(roleOf(one)).toBe('leader'), patience)
  const port = securePort(one)

  expect(await nameAt(port)).toBe('server')
  await writeFile(join(folder, 'server.pem'), 'nothing')
  one.signal('SIGHUP')
  await vi.waitFor(() => expect(one.text).toContain('kept the old certificates'), patience)
  expect(await nameAt(port)).toBe('server')
  await writeFile(join(folder, 'server.pem'), store('renewed'))
  one.signal('SIGHUP')
  await vi.waitFor(() => expect(one.text).toContain('reloaded the certificates'), patience)
  expect(await nameAt(port)).toBe('renewed')

  one.signal('SIGTERM')
  expect(await one.ended).toBe(0)
})

test('uses the certificate files that a JSON file names', async () => {
  const secure = { port: 0, cert: 'server.pem', key: 'key.pem', ca: 'authority.pem' }
  const folder = await folderWith({
    'peer.json': JSON.stringify({ dir: 'data', zookeeper: { port: 0, secure } }),
    'server.pem': pem('server'),
    'key.pem': pem('server-key'),
    'authority.pem': pem('authority'),
  })
  const one = conclave('serve', '--config', join(folder, 'peer.json'))
  await vi.waitFor(() => expect(roleOf(one)).toBe('leader'), patience)

  expect(await nameAt(securePort(one))).toBe('server')
  one.signal('SIGINT')
  expect(await one.ended).toBe(0)
})

test('three servers with sslQuorum found an ensemble, and refuse a server without TLS', async () => {
  const ports = await freePorts(9)
  const ids = [1, 2, 3]
  const servers = ids
    .map((id) => `server.${String(id)}=127.0.0.1:${ports.slice(2 * id - 2, 2 * id).join(':')}`)
    .join('\n')
  const tls = `sslQuorum=true
ssl.quorum.keyStore.location=own.pem
ssl.quorum.trustStore.location=authority.pem
ssl.quorum.clientAuth=need
`
  const start = async (id: number, cfg: string): Promise<ServiceProcess> => {
    const port = String(ports[id + 5])
    const base = `dataDir=data\nclientPort=${port}\nclientPortAddress=127.0.0.1\n${servers}\n`
    const folder = await folderWith({
      'zoo.cfg': base + cfg,
      'data/myid': String(id),
      'own.pem': store(`peer-${String(id)}`),
      'authority.pem': pem('authority'),
    })
    return conclave('serve', '--config', join(folder, 'zoo.cfg'))
  }
  const [one, two, plain] = await Promise.all([start(1, tls), start(2, tls), start(3, '')])
  await vi.waitFor(() => {
    expect(plain.text).toMatch(/ warning peer [12] \(.*do not both speak TLS; give every peer/)
  }, patience)
  plain.signal('SIGKILL')
  await plain.ended
  const three = await start(3, tls)
  // An ensemble is founded only when all voters are there.
  await vi.waitFor(() => {
    const roles = [one, two, three].map(roleOf)
    expect(roles.sort()).toEqual(['follower', 'follower', 'leader'])
  }, patience)
  expect(await word(portOf(three), 'srvr')).toMatch(/\nMode: (leader|follower)\n/)
  one.signal('SIGHUP')
  await vi.waitFor(() => expect(one.text).toContain('reloaded the certificates'), patience)
})

test('flags override the peer certificates of a JSON file', async () => {
  const tls = { cert: 'own.pem', key: 'key.pem', ca: 'other.pem', hostnameVerification: false }
  const folder = await folderWith({
    'peer.json': JSON.stringify({ tls }),
    'own.pem': 'own',
    'key.pem': 'key',
    'other.pem': 'other',
    'authority.pem': 'authority',
  })
  const authority = join(folder, 'authority.pem')
  const flags = await readFlags(['--config', join(folder, 'peer.json'), '--tls-ca', authority])

  const { options, renewal } = await configurationOf(flags)

  const read = { cert: 'own', key: 'key', ca: 'authority' }
  expect(options.tls).toEqual({ ...read, hostnameVerification: false })
  expect(await renewal?.()).toEqual({ tls: read })
  await expect(configurationOf(await readFlags(['--tls-cert', '/nowhere.pem']))).rejects.toThrow(
    '--tls-cert: ',
  )
})
