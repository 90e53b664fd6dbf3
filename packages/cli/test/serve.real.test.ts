/** `conclave serve` as real processes: serving, ending, and invalid usage. */
import { connect } from 'conclave'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { conclave } from './serve-from-sources.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { portOf, roleOf, word } from './serve-output.ts'
import { folderWith } from './temporary-folder.ts'
import { imageZooCfg, operatorZooCfg, sampleZooCfg } from './usual-zoo-cfg.ts'

const patience = { timeout: 60_000, interval: 100 }

test('three servers with the sample zoo.cfg form an ensemble that survives the end of its leader', async () => {
  const ports = await freePorts(9)
  const ids = [1, 2, 3]
  const servers = ids.map((id) => {
    return `server.${String(id)}=127.0.0.1:${String(ports[id - 1])}:${String(ports[id + 2])}`
  })
  const processes = await Promise.all(
    ids.map(async (id) => {
      const folder = await folderWith({ 'data/myid': `${String(id)}\n` })
      const clientPort = ports[id + 5] ?? 0
      const cfg = sampleZooCfg({ dataDir: join(folder, 'data'), clientPort, servers })
      const words = '4lw.commands.whitelist=srvr, mntr, stat, ruok, conf, envi, isro\n'
      const files = await folderWith({ 'zoo.cfg': cfg + words })
      return conclave('serve', '--config', join(files, 'zoo.cfg'), '--host', '127.0.0.1')
    }),
  )
  await vi.waitFor(() => {
    expect(processes.map(roleOf).sort()).toEqual(['follower', 'follower', 'leader'])
  }, patience)
  const leader = processes.find((one) => roleOf(one) === 'leader')!
  const [follower] = processes.filter((one) => one !== leader)
  const ask = (letters: string): Promise<string> => word(portOf(follower!), letters)

  expect(await ask('ruok')).toBe('imok')
  expect(await ask('isro')).toBe('rw')
  expect(await ask('srvr')).toMatch(
    /^Zookeeper version: 3\.9\.[^]*\nMode: follower\nNode count: 4\n$/,
  )
  expect(await ask('stat')).toMatch(
    /\nClients:\n \/127\.0\.0\.1:\d+\[0\]\(queued=0,recved=1,sent=0\)\n\n/,
  )
  expect(await ask('envi')).toContain('\nzookeeper.version=3.9.5-conclave, ')
  expect(await word(portOf(leader), 'mntr')).toContain('zk_synced_followers\t2\n')
  expect(await ask('conf')).toMatch(
    /\ntickTime=2000\nmaxClientCnxns=60\nminSessionTimeout=4000\nmaxSessionTimeout=40000\nclientPortListenBacklog=-1\nserverId=\d\ninitLimit=10\nsyncLimit=5\nelectionAlg=3\nelectionPort=\d+\nquorumPort=\d+\npeerType=0\nmembership: \nserver\.1=127\.0\.0\.1:\d+:\d+:participant\n/,
  )

  const list = processes.map((one) => `127.0.0.1:${portOf(one)}`).join(',')
  await using session = await connect(`zk://${list}`, { sessionTimeoutMs: 10_000 })
  await session.create('/e', 'x', { mode: 'ephemeral' })
  leader.signal('SIGTERM')
  expect(await leader.ended).toBe(0)
  expect(leader.text).toContain(' info SIGTERM: handing over, then ending\n')
  await vi.waitFor(async () => {
    const { data } = await session.get('/e')
    expect(Buffer.from(data).toString()).toBe('x')
  }, patience)

  await session.close()
  for (const one of processes) one.signal('SIGINT')
  expect(await Promise.all(processes.map(({ ended }) => ended))).toEqual([0, 0, 0])
})

test('the zoo.cfg of the container image and that of an operator start unchanged', async () => {
  const [quorum, election, ...clients] = await freePorts(4)
  const server = `server.1=127.0.0.1:${String(quorum)}:${String(election)}`
  const image = await folderWith({ 'data/myid': '1\n' })
  const operator = await folderWith({
    'data/myid': '1\n',
    'data/zoo.cfg.dynamic': `${server}:participant;${String(clients[1])}\n`,
  })
  const servers = [`${server};${String(clients[0])}`]
  const files = await folderWith({
    'image.cfg': imageZooCfg({ dataDir: join(image, 'data'), servers }),
    'operator.cfg': operatorZooCfg(join(operator, 'data')),
  })

  const processes = ['image.cfg', 'operator.cfg'].map((name) =>
    conclave('serve', '--config', join(files, name)),
  )

  await vi.waitFor(() => {
    expect(processes.map(portOf)).toEqual(clients)
  }, patience)
  for (const one of processes) {
    one.signal('SIGTERM')
    expect(await one.ended).toBe(0)
  }
})

describe('conclave', () => {
  test('serve reads options from a JSON file, and flags override them', async () => {
    const options = { dir: 'data', zookeeper: { port: 2181, fourLetterWords: ['conf'] } }
    const folder = await folderWith({ 'peer.json': JSON.stringify(options) })
    const one = conclave('serve', '--config', join(folder, 'peer.json'), '--port', '0')
    await vi.waitFor(() => expect(roleOf(one)).toBe('leader'), patience)

    expect(await word(portOf(one), 'conf')).toContain(
      `\ndataDir=${join(folder, 'data', 'snapshot')}\n`,
    )
    const other = conclave('serve', '--dir', join(folder, 'data'), '--port', '0')
    expect(await other.ended).toBe(1)
    expect(other.text).toContain(join(folder, 'data'))
    one.signal('SIGTERM')
    expect(await one.ended).toBe(0)
  })

  test('prints the version of its package', async () => {
    const manifest = readFileSync(new URL('../package.json', import.meta.url), 'utf8')
    const { version } = JSON.parse(manifest) as { readonly version: string }
    const one = conclave('--version')

    expect(await one.ended).toBe(0)
    expect(one.text).toBe(`conclave ${version}\n`)
  })

  test.each([
    ['an unknown flag', ['serve', '--prot', '1'], 'unknown flag --prot; did you mean --port?'],
    ['an unknown command', ['sevre'], 'unknown command sevre'],
    ['an invalid value', ['serve', '--host', 'no host'], 'option zookeeper.host is "no host"'],
    ['an invalid member', ['serve', '--ensemble', '1=a'], '--ensemble: 1=a is not a peer'],
    [
      'remote peers without a secret',
      ['serve', '--dir', '/nowhere', '--ensemble', '1=10.0.0.1:7000,2=10.0.0.2:7000'],
      'option secret is missing',
    ],
    ['a missing file', ['serve', '--config', '/nowhere/zoo.cfg'], "'/nowhere/zoo.cfg'"],
  ])('ends with exit code 2 and an error message for %s', async (_what, args, message) => {
    const one = conclave(...args)

    expect(await one.ended).toBe(2)
    expect(one.text).toMatch(/^conclave: /)
    expect(one.text).toContain(message)
  })
})
