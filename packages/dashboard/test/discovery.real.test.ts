/** The first page of a replica with discovery. */
import { hostname } from 'node:os'
import { dashboard, type Dashboard } from '@conclave/dashboard'
import { expect, test, vi } from 'vitest'
import { mainPart } from '../src/frame.ts'
import { html } from '../src/markup.ts'
import { openReplica, patience, Replicas } from '../../conclave/test/discovery/replicas.ts'

function withoutMarkup(page: string): string {
  return page.replace(/<[^>]*>/g, ' ').replace(/\s+/g, ' ')
}

async function textOf(pages: Dashboard, query = '?part=main'): Promise<string> {
  return withoutMarkup(await (await pages.fetch(new Request(`http://here/${query}`))).text())
}

test('the page says what a replica waits for, then who votes and why, and a second ensemble first', async () => {
  const replicas = new Replicas({ thread: 'inline' })
  const peer = await openReplica(await replicas.next({ zone: 'north' }))
  const pages = dashboard(peer, { authorize: () => true })
  await vi.waitFor(() => expect(peer.status().waitsFor).toMatch(/\b3\b/), patience)
  const waiting = await textOf(pages)
  expect(waiting).toContain('as this replica sees it This replica is not a member yet.')
  expect(waiting).toContain(peer.status().waitsFor?.slice(1))
  expect(await textOf(pages, '?znode=%2F')).toContain('not a member yet')

  const [leaving] = await replicas.add(2)
  await vi.waitFor(async () => expect(await textOf(pages)).toContain('one may fail'), patience)
  await vi.waitFor(
    async () => expect((await textOf(pages)).split(` on ${hostname()} `)).toHaveLength(4),
    patience,
  )
  await replicas.remove(leaving!)
  await vi.waitFor(async () => {
    const page = await textOf(pages)
    expect(page).toMatch(/no other may fail.*Changes of the peers.*without a successor.*Bootstrap/)
    expect(page).toMatch(/Peer \d has left \S+, voter /)
    expect(page.split(` on ${hostname()} `), 'also of the one that has left').toHaveLength(4)
    expect(page).toContain(', voter in north ')
    expect(page).toContain('No process has a lock')
  }, patience)

  const otherEnsembles = [{ ensembleId: 7, address: 'b:7000', hasLeader: true }]
  const status = { ...peer.status(), otherEnsembles, discoveryFailure: 'no registry' }
  const { text } = mainPart(
    { status, term: undefined, isClosed: false, nowMs: 0, place: 'overview' },
    html``,
  )
  expect(withoutMarkup(text)).toMatch(
    /sees it A second ensemble works: .* Ensemble 7 works at b:7000.* Discovery fails: no registry/,
  )
})
