/** Ensembles whose peers are linked over TLS. */
import type { CoordinationError, OpenOptions } from 'conclave'
import { expect, test, vi } from 'vitest'
import { authority, certificate, stranger } from './certificates.ts'
import { rejectionOf } from './local/scripted-host.ts'
import { ensembleOptions, openPeer } from './workspace.ts'

const patience = { timeout: 60_000, interval: 20 }

/** Returns options for three peers with a certificate each. As in ZooKeeper, they need no secret. */
async function threeOverTls(): Promise<readonly OpenOptions[]> {
  const options = await ensembleOptions(3, { secret: undefined })
  return options.map((one) => ({
    ...one,
    tls: { ...certificate(`peer-${String(one.id)}`), ca: authority },
  }))
}

test('an ensemble over TLS elects, writes, renews certificates, and survives the loss of its leader', async () => {
  const options = await threeOverTls()
  const peers = await Promise.all(options.map(openPeer))
  await Promise.all(peers.map((peer) => peer.ready({ timeoutMs: 60_000 })))
  const leader = peers.find(({ role }) => role === 'leader')!
  const others = peers.filter((peer) => peer !== leader)
  const session = await others[0]!.session()
  await session.create('/a', 'before')

  for (const peer of others) {
    expect(() => peer.renewCertificates({ tls: certificate('renewed') as never })).toThrow('tls.ca')
    peer.renewCertificates({ tls: { ...certificate('renewed'), ca: authority } })
  }
  await leader.close({ timeoutMs: 1 })
  await vi.waitFor(() => expect(others.some(({ role }) => role === 'leader')).toBe(true), patience)
  await session.set('/a', 'after')

  const back = await openPeer(options[leader.id - 1]!)
  await back.ready({ timeoutMs: 60_000 })
  const reader = await back.session()
  await reader.sync()
  expect(new TextDecoder().decode((await reader.get('/a')).data)).toBe('after')
})

test('ready() names the peer whose certificate another authority has signed', async () => {
  const [first, second] = await threeOverTls()
  const one = await openPeer(first!)
  const two = await openPeer({ ...second!, tls: { ...certificate('intruder'), ca: stranger } })
  await vi.waitFor(() => {
    expect(one.status().refusals.join()).toContain('shows no certificate that our authority')
    expect(two.status().refusals.join()).toContain('tls.ca')
  }, patience)

  const error = (await rejectionOf(one.ready({ timeoutMs: 50 }))) as CoordinationError

  expect(error.message).toMatch(/peer 2 \(127.0.0.1:\d+\) shows no certificate that our authority/)
})
