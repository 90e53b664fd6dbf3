/** A history knows every page end of its log, and how far the log is durable. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { InvariantError } from '../../src/assert.ts'
import { History } from '../../src/zab/history.ts'
import { type Page } from '../../src/state/page.ts'
import { noPage } from '../../src/zxid.ts'
import { epochOf, formatZxid, makeZxid, type Zxid } from '../../src/zxid.ts'
import { endOf, pagesOf } from './lone-peer.ts'
import { pageOf } from './word-machine.ts'

const pages = pagesOf([1, 'a', 'b', 'c'], [2, 'd', 'e'])
const [a, b, c, d, e] = pages as [Page, Page, Page, Page, Page]

/** Returns a history with these pages. Each was an append of its own, numbered from 1. */
function historyOf(...appended: readonly Page[]): History {
  const history = new History(noPage, [], [], 0)
  appended.forEach((page, at) => history.append(page, at + 1))
  return history
}

describe('appending', () => {
  test('Z5: a page that does not follow the end is refused; the reason names both zxids', () => {
    const history = historyOf(a, b)

    expect(history.refuses(c)).toBeNull()
    expect(history.refuses(d)).toBe('Z5: page 2:1..2:1 follows 1:3, but this log ends at 1:2')
  })

  test('Z5: a page that follows the same zxid with another CRC belongs to another history', () => {
    const fork = pageOf(makeZxid(1, 2), a, 'other')
    const afterFork = pageOf(makeZxid(1, 3), fork, 'c')

    expect(historyOf(a, b).refuses(afterFork)).not.toBeNull()
  })

  test('Z5: appending a page that does not follow throws an InvariantError', () => {
    expect(() => historyOf(a, c)).toThrow(InvariantError)
  })

  test('Z17: `end` is the last page handed to the log, `durable` the last one on disk', () => {
    const history = historyOf(a, b, c)
    expect([history.end.last, history.durable.last]).toEqual([c.last, 0])

    history.onSynced(2)

    expect([history.end.last, history.durable.last]).toEqual([c.last, b.last])
  })

  test('one confirmation covers every append before it', () => {
    const history = historyOf(a, b, c)

    history.onSynced(3)

    expect(history.durable).toMatchObject(endOf(pages.slice(0, 3)))
  })
})

describe('truncating', () => {
  test('Z13: a cut page is no page end any longer, and another page can take its place', () => {
    const history = historyOf(a, b, c)

    history.truncate(endOf([a]), 4)

    expect(history.end.last).toBe(a.last)
    expect(history.find(b.last)).toBeUndefined()
    expect(history.pagesAfter(a.last)).toEqual([])
    expect(history.refuses(pageOf(makeZxid(2, 1), a, 'x'))).toBeNull()
  })

  test('Z12: a page that was cut before it was on disk never counts as durable', () => {
    const history = historyOf(a, b, c)
    history.onSynced(1)

    history.truncate(endOf([a]), 4)
    history.onSynced(3)

    expect(history.durable.last).toBe(a.last)
  })

  test('Z13: a history can only be cut at a page end', () => {
    expect(() => historyOf(a, b).truncate(c, 3)).toThrow(InvariantError)
  })
})

describe('a snapshot that replaces the history', () => {
  test('nothing is durable until the switch is; then the snapshot is', () => {
    const history = historyOf(a, b)
    history.onSynced(2)

    history.install(endOf([a, b, c]), 3)
    expect([history.start.last, history.end.last, history.durable.last]).toEqual([
      c.last,
      c.last,
      0,
    ])

    history.onSynced(3)
    expect(history.durable.last).toBe(c.last)
    expect(history.refuses(d)).toBeNull()
  })
})

describe('the epoch ends that a learner sends', () => {
  test('are the last page end of each epoch, newest first, and the start of the log', () => {
    const history = historyOf(...pages)

    expect(history.epochEnds().map(({ last }) => formatZxid(last))).toEqual(['2:2', '1:3', '0:0'])
  })

  test('are limited in number', () => {
    const many = Array.from({ length: 100 }, (_, at) => [at + 1, 'x'] as [number, string])
    const history = historyOf(...pagesOf(...many))

    expect(history.epochEnds()).toHaveLength(64)
    expect(history.epochEnds()[63]?.last).toBe(makeZxid(37, 1))
  })
})

describe('the pages in memory', () => {
  test('after a page end are returned if none is missing', () => {
    const history = historyOf(...pages)

    expect(history.pagesAfter(b.last)).toEqual([c, d, e])
    expect(history.pagesAfter(e.last)).toEqual([])
  })

  test('ZOOKEEPER-4352: after a zxid inside a page are undefined', () => {
    const wide = pageOf(makeZxid(1, 1), noPage, 'a', 'b', 'c')

    expect(historyOf(wide).pagesAfter(makeZxid(1, 2))).toBeUndefined()
  })

  test('ZOOKEEPER-4352: are undefined, not empty, if some were dropped', () => {
    const history = historyOf(...pages)

    history.trimWindow(c.last, 0)

    expect(history.pagesAfter(a.last)).toBeUndefined()
    expect(history.pagesAfter(c.last)).toEqual([d, e])
  })

  test('Z17: are never dropped before they are applied', () => {
    const history = historyOf(...pages)

    history.trimWindow(b.last, 0)

    expect(history.pagesAfter(b.last)).toEqual([c, d, e])
  })

  test('D7: are returned unchanged after they are applied, also after a truncate', () => {
    const history = historyOf(...pages)
    history.trimWindow(d.last, Infinity)
    const lent = history.pagesAfter(a.last)

    history.truncate(c, 9)
    expect(history.pagesAfter(a.last)).toEqual([b, c])
    history.trimWindow(c.last, 0)

    expect(lent).toEqual([b, c, d, e])
  })

  test('are dropped only when there is enough to drop', () => {
    const history = historyOf(...pages)
    const bytes = pages.reduce((sum, page) => sum + page.bytes.length, 0)

    history.trimWindow(e.last, bytes - 1)

    expect(history.pagesAfter(0 as Zxid)).toEqual(pages)
  })
})

describe('purging the log', () => {
  test('leaves at most 65,536 small pages, but every page after the limit', () => {
    const ends = Array.from({ length: 70_000 }, (_, at) => ({ last: makeZxid(1, at + 1), crc: at }))
    const history = new History(noPage, ends, [], 70_000 * 100)

    expect(history.purgeable(history.end.last, 2 ** 26).last).toBe(makeZxid(1, 70_000 - 65_536))
    expect(history.purgeable(makeZxid(1, 9), 2 ** 26).last).toBe(makeZxid(1, 9))
    expect(history.purgeable(history.end.last, 2 ** 27).last).toBe(noPage.last)
  })

  test('leaves at least the bytes that must be kept', () => {
    const history = historyOf(...pages)
    const kept = d.bytes.length + e.bytes.length

    expect(history.purgeable(e.last, 0).last).toBe(e.last)
    expect(history.purgeable(e.last, kept).last).toBe(c.last)
    expect(history.purgeable(e.last, kept + 1).last).toBe(b.last)
    expect(history.purgeable(b.last, kept).last).toBe(b.last)
  })

  test('a purged page end is not found, but still belongs to the history', () => {
    const history = historyOf(...pages)

    history.purge(c.last)

    expect(history.start.last).toBe(c.last)
    expect(history.find(b.last)).toBeUndefined()
    expect(history.reaches(b.last)).toBe(true)
    expect(history.reaches(d.last)).toBe(true)
    expect(history.reaches(makeZxid(2, 3))).toBe(false)
  })

  test('`bytesAfter` is the size of the pages after a zxid', () => {
    const history = historyOf(...pages)

    expect(history.bytesAfter(c.last)).toBe(d.bytes.length + e.bytes.length)
    expect(history.bytesAfter(e.last)).toBe(0)
  })
})

type Change =
  | { readonly type: 'append'; readonly newEpoch: boolean }
  | { readonly type: 'truncate'; readonly keep: number }
  | { readonly type: 'sync'; readonly upTo: number }

const changes = fc.array(
  fc.oneof(
    {
      weight: 5,
      arbitrary: fc.record({ type: fc.constant('append' as const), newEpoch: fc.boolean() }),
    },
    {
      weight: 1,
      arbitrary: fc.record({ type: fc.constant('truncate' as const), keep: fc.nat(8) }),
    },
    { weight: 2, arbitrary: fc.record({ type: fc.constant('sync' as const), upTo: fc.nat(40) }) },
  ),
  { maxLength: 40 },
)

/** A log as a list. The disk has it as it was at the last confirmed append. */
class NaiveLog {
  pages: Page[] = []
  durable: Page[] = []
  readonly #appends: (readonly Page[])[] = []
  #epoch = 1
  #synced = 0

  change(history: History, change: Change): void {
    if (change.type === 'sync') {
      this.#synced = Math.max(this.#synced, Math.min(change.upTo, this.#appends.length))
      history.onSynced(this.#synced)
      this.durable = [...(this.#appends[this.#synced - 1] ?? [])]
      return
    }
    if (change.type === 'append') {
      if (change.newEpoch) this.#epoch += 1
      const before = this.pages.at(-1)
      const follows = before !== undefined && epochOf(before.last) === this.#epoch
      const first = follows ? ((before.last + 1) as Zxid) : makeZxid(this.#epoch, 1)
      const page = pageOf(first, before ?? noPage, `w${String(this.#appends.length)}`)
      this.pages = [...this.pages, page]
      history.append(page, this.#appends.length + 1)
    } else {
      this.pages = this.pages.slice(0, change.keep)
      // A new leader has a new epoch, so the zxids of cut pages are never used again.
      this.#epoch += 1
      history.truncate(endOf(this.pages), this.#appends.length + 1)
    }
    this.#appends.push(this.pages)
  }
}

test('a history equals a naive log after any appends, cuts and syncs', async () => {
  await fc.assert(
    fc.property(changes, (run) => {
      const history = new History(noPage, [], [], 0)
      const naive = new NaiveLog()
      for (const change of run) {
        naive.change(history, change)
        expect(history.end.last).toBe(endOf(naive.pages).last)
        expect(history.pagesAfter(0 as Zxid)).toEqual(naive.pages)
        // A page that was cut in memory is not durable, even while the disk still has it.
        const common = naive.durable.filter((page) => naive.pages.includes(page))
        expect(history.durable.last).toBe(endOf(common).last)
        for (const page of naive.pages) expect(history.find(page.last)?.crc).toBe(page.crc)
      }
    }),
  )
})

describe('the size of a log', () => {
  test('includes the pages that it was opened with, so that it can be purged after a restart', () => {
    const ends = [1, 2, 3, 4].map((counter) => ({ last: makeZxid(1, counter), crc: counter }))

    const history = new History(noPage, ends, [], 400)

    expect(history.totalBytes).toBe(400)
    expect(history.bytesAfter(makeZxid(1, 3))).toBe(100)
    expect(history.purgeable(makeZxid(1, 4), 150).last).toBe(makeZxid(1, 2))
  })
})
