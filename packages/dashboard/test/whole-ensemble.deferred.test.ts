/** The first page shows all peers, and what has happened to the sessions of any of them. */
import { dashboard, type Dashboard } from '@conclave/dashboard'
import { Group } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test, vi } from 'vitest'
import { peerCards } from '../src/peer-cards.ts'

function withoutMarkup(page: string): string {
  return page.replace(/<[^>]*>/g, ' ').replace(/\s+/g, ' ')
}

/** Returns the text of the first page. */
async function textOf(pages: Dashboard): Promise<string> {
  const response = await pages.fetch(new Request('http://here/?part=main'))
  return withoutMarkup(await response.text())
}

test('the page shows the role, lag and loop delay of every peer', async () => {
  await using group = await ensemble()
  const pages = dashboard(group.peer(1), { authorize: () => true })
  await group.advance(1_500)

  const page = await textOf(pages)
  for (const { id, role } of group.peers) {
    const facts = role === 'leader' ? 'leads' : 'follows'
    const lag = role === 'leader' ? '' : 'up to date, '
    expect(page).toMatch(new RegExp(`Peer ${id} ${facts} \\S+ ${lag}loop delay \\d+ ms`))
  }
})

test('a lost session of another peer is shown, with its process and its cause', async () => {
  await using group = await ensemble()
  const pages = dashboard(group.peer(1), { authorize: () => true })
  const session = await group.peer(2).session({ sessionTimeoutMs: 10_000 })
  await new Group(session, '/shop/members').join({ name: 'web-<2>' })
  await group.advance(100)
  await vi.waitFor(async () => expect(await textOf(pages)).toContain('web-'), 60_000)
  await group.expireSession(session)

  expect(await textOf(pages)).toContain(
    'web-&lt;2&gt; lost its session Nothing was heard of its process for 10 s. It used peer 2.',
  )
})

test('what a peer has not reported yet is not known', async () => {
  await using group = await ensemble()
  const nothing = { linked: true, role: undefined, behind: undefined, loopDelayMs: undefined }
  const own = { id: 1, linked: true, role: 'follower', behind: 1_200, loopDelayMs: 4_200 } as const
  const peers = [own, { id: 2, ...nothing }, { id: 3, ...nothing }]
  const { text } = peerCards({ ...group.peer(1).status(), leader: 2, peers })
  const cards = withoutMarkup(text)

  expect(cards).toMatch(/Peer 1 follows \S+ 1,200 txns behind, loop delay 4.2 s/)
  expect(cards).toMatch(/Peer 2 leads \S+ lag and loop delay not known/)
  expect(cards).toMatch(/Peer 3 answers \S+ lag and loop delay not known/)
})

test.each([
  { leader: 1, ageMs: 13_000, failure: undefined, text: 'shared storage 13 s behind' },
  { leader: 1, ageMs: 13_000, failure: 'no answer', text: 'shared storage at least 13 s behind' },
  { leader: 2, ageMs: undefined, failure: undefined, text: 'its dashboard shows whether' },
])("the leader's card says: $text", async ({ leader, ageMs, failure, text }) => {
  await using group = await ensemble()
  const backup = {
    url: 's3://bucket/shop',
    commitsWait: false,
    ageMs,
    failure,
    outages: [],
    votersWithout: [],
  }

  expect(peerCards({ ...group.peer(1).status(), leader, backup }).text).toContain(text)
})
