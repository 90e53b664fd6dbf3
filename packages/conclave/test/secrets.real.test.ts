/** No secret appears where people or logs can see it: in errors, in a status, in diagnostics or in `util.inspect`. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { inspect } from 'node:util'
import { connect, open, share, type OpenOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { channelNames } from '../src/platform/diagnostics.ts'
import { ensembleOptions, openPeer } from './workspace.ts'

const secret = 'f00dfeed'
const bytes = Buffer.from(secret)
const proof = `user:${secret}`
const pin = 73_195_846
const key = `-----BEGIN PRIVATE KEY-----\n${secret}\n-----END PRIVATE KEY-----`
/** The secret as text, and as bytes in JSON, in a `Uint8Array` and in a `Buffer`. */
const traces = new RegExp(`f00d|${String(pin)}|102,\\s*48,\\s*48,\\s*100|66 30 30 64`)

function everythingOf(value: unknown): string {
  return inspect(value, { depth: 12, showHidden: true, getters: true, maxArrayLength: null })
}

const options = { id: 1, dir: 'unused', ensemble: [{ id: 1, host: '127.0.0.1', port: 1 }] }
const opening = (changes: object) => () => open({ ...options, ...changes })
const connecting = (given: unknown) => () => connect('unix:unused', given as never)
const joining = (given: unknown) => () => join('unix:unused', '/shop', given as never)

test.each<[string, () => Promise<unknown>]>([
  ['a misspelt option', opening({ secrets: [secret] })],
  ['a secret of a member', opening({ ensemble: [{ ...options.ensemble[0], secret }] })],
  ['options in the place of the ensemble', opening({ ensemble: { secret: bytes, word: secret } })],
  ['a host with a password', opening({ listen: { host: `${proof}@host` } })],
  ['a secret of the wrong type', opening({ secret: pin })],
  ['a key in the place of tls', opening({ tls: secret })],
  ['a key in the place of a word', opening({ thread: key })],
  ['a key that is no PEM', opening({ tls: { ca: secret, key: secret } })],
  ['a plain password of the super user', opening({ zookeeper: { port: 0, superDigest: proof } })],
  ['options in an array', () => share([{ ...options, secret }] as never)],
  ['a secret for connect()', connecting({ secret })],
  ['a proof in the place of options', connecting(proof)],
  ['a proof in the place of auth', connecting({ auth: proof })],
  ['a proof in the place of an identity', connecting({ auth: [proof] })],
  ['an identity without an array', connecting({ auth: { scheme: 'digest', proof } })],
  ['a misspelt proof', connecting({ auth: [{ scheme: 'digest', password: secret }] })],
  ['a proof in parts', connecting({ auth: [{ scheme: 'digest', proof: ['user', secret] }] })],
  ['a key for a socket file', connecting({ tls: { key: bytes } })],
  [
    'a passphrase as a number',
    () => connect('zk://127.0.0.1:1', { tls: { key, passphrase: pin as never } }),
  ],
  ['options in the place of servers', () => connect({ auth: [{ proof }] } as never)],
  ['a URL with a password', () => connect(`zk://${proof}@127.0.0.1`)],
  ['a password with a slash', () => connect(`zk://${proof}/x@127.0.0.1`)],
  ['a password with a comma', () => connect(`zk://${proof},x@127.0.0.1`)],
  ['a password of the second server', () => connect(`zk://127.0.0.1/a,${proof}@127.0.0.1/a`)],
  ['a password in a query', () => connect(`zk://127.0.0.1:1?password=${secret}`)],
  ['the URL of another system', () => connect(`redis://:${secret}@127.0.0.1/0`)],
  ['a secret for join()', joining({ secret })],
  ['an identity for join() without an array', joining({ auth: { scheme: 'digest', proof } })],
  ['an ACL with a password', joining({ acl: `auth:${proof}:all` })],
  ['a SASL user as text', connecting({ sasl: proof })],
  ['a misspelt SASL password', connecting({ sasl: { username: 'user', pass: secret } })],
  ['a SASL password as a number', connecting({ sasl: { username: 'user', password: pin } })],
  ['a JAAS file in the place of its name', connecting({ sasl: { jaasFile: `C { a="${secret}"` } })],
  ['SASL users as text', opening({ zookeeper: { port: 0, sasl: { users: proof } } })],
  ['SASL users as a list', opening({ zookeeper: { port: 0, sasl: { users: [proof] } } })],
  [
    'a password of a user as a number',
    opening({ zookeeper: { port: 0, sasl: { users: { pin } } } }),
  ],
  ['a super user with its password', opening({ zookeeper: { port: 0, superUsers: [proof] } })],
  ['an object in the place of a peer', () => join({ secret } as never, '/shop')],
  ['the options of a peer for join', () => join({ ...options, secert: secret } as never, '/shop')],
])('the error of %s does not show it', async (_, call) => {
  const error = await call().catch((thrown: unknown) => thrown)

  expect(error).toMatchObject({ code: expect.stringMatching(/^BAD_/) as unknown })
  expect(everythingOf(error)).not.toMatch(traces)
})

test('the errors of a session show no password', async () => {
  await using group = await ensemble({ peers: 1 })
  const session = await group.peer(1).session()
  const withAcl = (acl: unknown) => session.create('/a', '', { acl: acl as never })
  const results = await Promise.allSettled([
    session.authenticate(proof, 'digest'),
    session.authenticate('digest', secret),
    withAcl(`auth:${proof}:rw`),
    withAcl([`auth:${proof}:rw`]),
    withAcl([{ permissions: 'all', id: proof }]),
    withAcl([{ permissions: 'all', scheme: 'digest', id: `${proof}:x` }]),
    withAcl([{ permissions: 'all', scheme: 'digets', id: proof }]),
    withAcl([{ permissions: 'all', scheme: 'auth', id: proof }]),
  ])

  expect(results.filter(({ status }) => status !== 'rejected')).toEqual([])
  expect(everythingOf([results, group.history])).not.toMatch(traces)
})

test.each(['worker', 'inline'] as const)(
  'the objects and the diagnostics of a peer (%s) show no secret',
  async (thread) => {
    const events: unknown[] = []
    const note = (event: unknown): void => void events.push(event)
    for (const name of channelNames) subscribe(name, note)
    onTestFinished(() => channelNames.forEach((name) => unsubscribe(name, note)))
    const [first, second] = (await ensembleOptions(2, { secret, thread })) as [
      OpenOptions,
      OpenOptions,
    ]
    const peer = await openPeer({ ...first, ensemble: first.ensemble.slice(0, 1) as never })
    const stranger = await openPeer({ ...second, secret: `${secret}2`, thread: 'inline' })
    await using shared = await share({ ...first, thread: 'inline' })
    const session = await peer.session()
    await session.authenticate('digest', proof)
    await using app = await join(
      (opening) => shared.session({ ...opening, auth: [{ scheme: 'digest', proof }] }),
      '/shop',
    )
    await using remote = await connect(`unix:${first.dir}`, { auth: [{ scheme: 'digest', proof }] })
    await vi.waitFor(
      () => expect(stranger.status().refusals.join()).toMatch(/another secret/),
      60_000,
    )

    const objects = [peer, shared, session, remote, app, app.health(), events]
    const shown = everythingOf([...objects, peer.status(), stranger.status(), shared.status()])
    expect(shown).not.toMatch(traces)
    expect(shown).not.toMatch(/password/i)
  },
)
