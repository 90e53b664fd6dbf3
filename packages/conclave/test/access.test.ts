/** Access control lists and proofs of identity, through the public API. */
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { rejectionOf } from './local/scripted-host.ts'

const everything = { permissions: 'rwcda' }
const world = { scheme: 'world', id: 'anyone' }

/** Opens two sessions on different peers. The first one is authenticated. */
async function twoSessions(group: TestEnsemble) {
  const owner = await group.peer(1).session()
  await owner.authenticate('digest', 'ann:secret')
  const other = await group.peer(2).session()
  return { owner, other }
}

describe('an ACL', () => {
  test('a session can do nothing with a znode whose ACL does not name it', async () => {
    await using group = await ensemble()
    const { owner, other } = await twoSessions(group)
    const mine = [{ ...everything, scheme: 'auth', id: '' }]
    await owner.create('/mine', 'x', { acl: mine })
    await owner.create('/mine/child', 'x', { acl: mine })
    await other.sync()

    for (const refused of [
      other.get('/mine'),
      other.exists('/mine'),
      other.children('/mine'),
      other.getAcl('/mine'),
      other.set('/mine', 'y'),
      other.create('/mine/other'),
      other.create('/mine/far/away', '', { parents: true }),
      other.delete('/mine/child'),
      other.delete('/mine', { recursive: true }),
      other.setAcl('/mine', [{ ...everything, ...world }]),
      other.txn().check('/mine', 0).commit(),
      other.scan('/mine').next(),
    ]) {
      expect(await rejectionOf(refused)).toMatchObject({ code: 'NO_AUTH', outcome: 'not-applied' })
    }
    expect(() => other.peek('/mine')).toThrow(expect.objectContaining({ code: 'NO_AUTH' }))
    await other.authenticate('digest', 'ann:secret')
    await other.set('/mine', 'y')
    await other.delete('/mine', { recursive: true })
  })

  test('an ACL with half a surrogate pair is refused at once', async () => {
    await using group = await ensemble()
    const { owner } = await twoSessions(group)
    await owner.create('/a')
    const halved = [{ ...everything, scheme: 'digest', id: `${'team 🚀'.slice(0, 6)}:hash` }]
    const refusal = { code: 'INVALID_ACL', outcome: 'not-applied' }

    expect(await rejectionOf(owner.create('/b', '', { acl: halved }))).toMatchObject(refusal)
    expect(await rejectionOf(owner.setAcl('/a', halved))).toMatchObject(refusal)
    expect(() => owner.txn().create('/b', '', { acl: halved })).toThrow(
      expect.objectContaining(refusal),
    )
    expect(await owner.exists('/b')).toBeUndefined()
  })

  test('getAcl resolves "auth", masks hashes for others, and setAcl checks the version', async () => {
    await using group = await ensemble()
    const { owner, other } = await twoSessions(group)
    const hash = 'ann:Xy9aJDZ4bXoT4nbDtqo0eVFtCpE='
    const reader = { permissions: 'r', ...world }
    await owner.create('/a', '', { acl: [{ permissions: 'all', scheme: 'auth', id: '' }, reader] })
    await other.sync()

    const { acl, stat } = await owner.getAcl('/a')
    expect(acl.map(({ permissions, scheme }) => `${permissions} ${scheme}`)).toEqual([
      'rwcda digest',
      'r world',
    ])
    expect(acl[0]?.id.startsWith('ann:')).toBe(true)
    expect(acl[0]?.id.length).toBe(hash.length)
    expect((await other.getAcl('/a')).acl[0]?.id).toBe('ann:x')
    expect(stat.aversion).toBe(0)

    const changed = await owner.setAcl('/a', [reader, ...acl], { version: 0 })
    expect(changed.aversion).toBe(1)
    expect(changed.version).toBe(0)
    expect(await rejectionOf(owner.setAcl('/a', acl, { version: 0 }))).toMatchObject({
      code: 'BAD_VERSION',
    })
  })

  test('create gives its ACL to missing ancestors too, but later children do not inherit it', async () => {
    await using group = await ensemble()
    const { owner, other } = await twoSessions(group)
    const acl = [
      { permissions: 'all', scheme: 'auth', id: '' },
      { permissions: 'c', ...world },
    ]
    await owner.create('/a/b', '', { acl, parents: true })
    await other.create('/a/b/c')

    expect((await other.get('/a/b/c')).stat.aversion).toBe(0)
    expect(await rejectionOf(other.get('/a'))).toMatchObject({ code: 'NO_AUTH' })
    expect(await rejectionOf(other.delete('/a/b/c'))).toMatchObject({ code: 'NO_AUTH' })
  })

  test('W9: a watch does not report znodes that its session may not read', async () => {
    await using group = await ensemble()
    const { owner, other } = await twoSessions(group)
    await owner.create('/seen')
    await other.sync()
    await using watch = other.watch('/', { depth: 'subtree', initial: true })
    await owner.create('/mine', '1', { acl: [{ permissions: 'all', scheme: 'auth', id: '' }] })
    await owner.set('/mine', '2')
    await owner.set('/seen', '1')

    const paths: string[] = []
    for await (const change of watch) {
      if (change.type !== 'gap') paths.push(`${change.type} ${change.path}`)
      if (paths.at(-1) === 'changed /seen') break
    }
    expect(paths.filter((path) => path.includes('/mine'))).toEqual([])
  })

  test('a session may read the configuration, but not write it', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()

    expect((await session.getAcl('/zookeeper/config')).acl).toEqual([
      { permissions: 'r', ...world },
    ])
    expect(await rejectionOf(session.set('/zookeeper/config', 'x'))).toMatchObject({
      code: 'NO_AUTH',
    })
  })

  test('a superuser ignores all ACLs', async () => {
    await using group = await ensemble()
    const { owner } = await twoSessions(group)
    const acl = [{ permissions: 'r', scheme: 'digest', id: 'nobody:hash' }]
    await owner.create('/locked', '', { acl })
    expect(await rejectionOf(owner.setAcl('/locked', acl))).toMatchObject({ code: 'NO_AUTH' })

    const root = await group.peer(3).session({ superuser: true })
    await root.setAcl('/locked', [{ permissions: 'all', ...world }])
    await owner.set('/locked', 'x')
  })

  test.each([
    ['without entries', [], 'INVALID_ACL'],
    ['with auth but no identity', [{ ...everything, scheme: 'auth', id: '' }], 'INVALID_ACL'],
    ['with an unknown scheme', [{ ...everything, scheme: 'kerberos', id: 'x' }], 'INVALID_ACL'],
    ['with an unknown permission', [{ permissions: 'rx', ...world }], 'BAD_ARGUMENT'],
    ['without permissions', [{ permissions: '', ...world }], 'BAD_ARGUMENT'],
    ['that is not a list', 'open' as never, 'BAD_ARGUMENT'],
    ['with an invalid entry', [7 as never], 'BAD_OPTION'],
  ])('an ACL %s is refused', async (_, acl, code) => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()

    expect(await rejectionOf(session.create('/a', '', { acl }))).toMatchObject({ code })
    await session.create('/a')
  })
})

describe('authenticate', () => {
  test('authenticate refuses invalid proofs, and accepts the same proof twice', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()

    expect(await rejectionOf(session.authenticate('ip', '127.0.0.1'))).toMatchObject({
      code: 'AUTH_FAILED',
    })
    expect(await rejectionOf(session.authenticate('digest', 'ann'))).toMatchObject({
      code: 'BAD_ARGUMENT',
    })
    await session.authenticate('digest', 'ann:secret')
    await session.authenticate('digest', new TextEncoder().encode('ann:secret'))
    await session.create('/a', '', { acl: [{ ...everything, scheme: 'auth', id: '' }] })
    expect((await session.getAcl('/a')).acl).toHaveLength(1)
  })

  test('the number of identities and the length of a proof are limited', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    for (let number = 0; number < 64; number += 1) {
      await session.authenticate('digest', `user${String(number)}:x`)
    }

    for (const proof of ['one-more:x', `ann:${'x'.repeat(5_000)}`]) {
      expect(await rejectionOf(session.authenticate('digest', proof))).toMatchObject({
        code: 'LIMIT_EXCEEDED',
      })
    }
    await session.authenticate('digest', 'user0:x')
  })

  test('the hash of a digest equals that of ZooKeeper', async () => {
    await using group = await ensemble({ peers: 1 })
    const session = await group.peer(1).session()
    await session.authenticate('digest', 'super:test')
    await session.create('/a', '', { acl: [{ ...everything, scheme: 'auth', id: '' }] })

    // This example is from ZooKeeper's documentation of DigestAuthenticationProvider.
    expect((await session.getAcl('/a')).acl[0]?.id).toBe('super:D/InIHSb7yEEbrWz8b9l71RjZJU=')
  })
})
