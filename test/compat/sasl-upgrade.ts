/** Identities and ACLs with the scheme `sasl` in an ensemble that still has a peer of 00a49da, as follower and as leader. */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, open, type OpenOptions, type Session } from 'conclave'
import { askWord } from '../../packages/cli/src/commands/ensemble/words.ts'
import { releasedProgram } from '../system/acceptance/released-program.ts'
import { modeOf, untilServing } from '../support/processes/apache-zookeeper.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { ServiceProcess } from '../support/processes/service-process.ts'
import { until } from '../support/processes/waiting.ts'

const named = [{ permissions: 'all', scheme: 'sasl', id: 'ann' }]
const own = [{ permissions: 'all', scheme: 'auth', id: '' }]

export async function saslUpgrade(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'conclave-upgrade-'))
  const ports = await freePorts(6)
  const [newPort = 0, , oldPort = 0] = ports
  const ensemble = [1, 2, 3].map((id) => ({ id, host: '127.0.0.1', port: ports[id + 2] ?? 0 }))
  const optionsOf = (id: number, more: object = {}): OpenOptions => ({
    id,
    dir: join(folder, String(id)),
    ensemble,
    zookeeper: { port: ports[id - 1], fourLetterWords: ['*'], ...more },
  })
  const { pathname } = await releasedProgram('test/compat/lone-peer.ts', '00a49da')
  const sasl = { users: { ann: 'hers', bob: 'his' } }
  const peers = await Promise.all([1, 2].map((id) => open(optionsOf(id, { sasl }))))
  const command = [process.execPath, pathname, JSON.stringify(optionsOf(3))]
  let old = new ServiceProcess({ command, channel: 'text' })
  try {
    await untilServing(oldPort)
    // After a restart, it follows.
    await old.kill()
    await until('a new peer leads', () => peers.some(({ role }) => role === 'leader'))
    old = new ServiceProcess({ command, channel: 'text' })
    await untilServing(oldPort)
    const [newer, older] = [`zk://127.0.0.1:${newPort}`, `zk://127.0.0.1:${oldPort}`]
    await using ann = await connect(newer, { sasl: { username: 'ann', password: 'hers' } })
    await using bob = await connect(newer, { sasl: { username: 'bob', password: 'his' } })
    await using atOld = await connect(older, { auth: [{ scheme: 'digest', proof: 'ann:hers' }] })
    await assert.rejects(connect(older, { sasl: { username: 'ann', password: 'hers' } }), {
      code: 'AUTH_FAILED',
    })
    await ann.create('/named', 'x', { acl: named })
    await onlyOwner('/named', ann, [bob, atOld])

    await peers.find(({ role }) => role === 'leader')?.handOver({ to: 3 })
    await until('the old peer leads', async () => (await modeOf(oldPort)) === 'leader')
    await Promise.all(peers.map((peer) => peer.ready()))
    await ann.sync()
    await assert.rejects(ann.create('/refused', 'x', { acl: named }), { code: 'INVALID_ACL' })
    await ann.create('/own', 'x', { acl: own })
    for (const path of ['/named', '/own']) await onlyOwner(path, ann, [bob, atOld])
    await until('the digests are equal', async () => {
      const digests = await Promise.all(
        ports
          .slice(0, 3)
          .map((port) =>
            askWord({ host: '127.0.0.1', port }, 'hash', { timeoutMs: 5_000, tls: undefined }),
          ),
      )
      return new Set(digests).size === 1 && /^\w+: /.test(digests[0] ?? '')
    })
    return 'an old follower and an old leader enforce sasl ACLs; equal digests'
  } finally {
    await old.kill()
    await Promise.all(peers.map((peer) => peer.close({ timeoutMs: 1_000 })))
    await rm(folder, { recursive: true, force: true })
  }
}

async function onlyOwner(path: string, owner: Session, others: readonly Session[]): Promise<void> {
  await owner.set(path, 'y')
  for (const other of others) {
    await other.sync()
    await assert.rejects(other.get(path), { code: 'NO_AUTH' })
    await assert.rejects(other.set(path, 'z'), { code: 'NO_AUTH' })
  }
}
