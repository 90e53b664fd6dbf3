/**
 * How a leader makes a learner's history equal to its own: from memory, from the log, or by a
 * snapshot.
 */
import { describe, expect, test } from 'vitest'
import type { Limits } from '../../src/limits.ts'
import { TestEnsemble } from './test-ensemble.ts'
import type { TestPeer } from './test-peer.ts'

interface Late {
  readonly ensemble: TestEnsemble
  readonly leader: TestPeer
  /** A stopped follower. It has all that the leader had when it stopped. */
  readonly late: TestPeer
}

/** Returns an ensemble with one stopped follower, which lacks these words. */
function lateBy(words: readonly string[], limits: Partial<Limits> = {}): Late {
  const ensemble = new TestEnsemble(3, { limits }).start().ready().propose('a')
  const leader = ensemble.leader()
  const late = ensemble.followers()[0]!
  ensemble.crash(late.id).settle()
  for (const word of words) ensemble.propose(word)
  ensemble.trace.length = 0
  return { ensemble, leader, late }
}

/** Returns the messages between the late peer and the leader, without votes and pings. */
function conversation({ ensemble, leader, late }: Late): string[] {
  const between = [
    `${String(leader.id)}->${String(late.id)} `,
    `${String(late.id)}->${String(leader.id)} `,
  ]
  return ensemble.trace
    .filter((line) => between.some((way) => line.startsWith(way)))
    .filter((line) => !/ (ping|pong|notification)/.test(line))
    .map((line) => line.slice(line.startsWith(String(leader.id)) ? between[0]!.length : 0))
    .map((line) => line.replace(between[1]!, '<- '))
}

describe('from memory', () => {
  test('the pages after the common end are sent, then NEWLEADER', () => {
    const late = lateBy(['b', 'c'])

    late.ensemble.start(late.late.id).ready()

    expect(conversation(late).slice(2)).toEqual([
      '<- ack-epoch 1, of epoch 1 up to 1:1',
      'diff after 1:1',
      'proposal 1:2 (b) after 1:1',
      'proposal 1:3 (c) after 1:2',
      'commit 1:3',
      'new-leader 1 ends 1:3',
      '<- diff-ack 1:2',
      '<- diff-ack 1:3',
      '<- ack-new-leader 1:3',
      'up-to-date 1:3',
    ])
  })

  test('ZOOKEEPER-3104: all pages up to the end that NEWLEADER names are sent before it', () => {
    const late = lateBy(['b', 'c'])

    late.ensemble.start(late.late.id).ready()

    const lines = conversation(late)
    const announced = lines.indexOf('new-leader 1 ends 1:3')
    expect(lines.findLastIndex((line) => line.startsWith('proposal'))).toBeLessThan(announced)
  })

  test('Z15: a page that is proposed during synchronization is sent once, after the history', () => {
    const late = lateBy(['b'])
    late.late.slowDisk = true
    late.ensemble.start(late.late.id).settle().sync(late.late.id).settle()

    late.ensemble.propose('c')
    late.late.slowDisk = false
    late.ensemble.ready()

    const lines = conversation(late)
    expect(lines.filter((line) => line.startsWith('proposal'))).toEqual([
      'proposal 1:2 (b) after 1:1',
      'proposal 1:3 (c) after 1:2',
    ])
    expect(late.late.machine.applied).toEqual(['a', 'b', 'c'])
  })

  test('Z15: UPTODATE names the latest commit, not the end that ACK-LD acked (TLA+ issue 3)', () => {
    const late = lateBy(['b'])
    const slow = late.late
    slow.slowDisk = true
    late.ensemble.start(slow.id).settle()
    while (!late.ensemble.trace.some((line) => line.includes('new-leader'))) {
      late.ensemble.sync(slow.id).settle()
    }

    late.ensemble.propose('c')
    while (slow.nextSync() !== undefined) late.ensemble.sync(slow.id).settle()

    expect(conversation(late)).toContain('<- ack-new-leader 1:2')
    expect(conversation(late)).toContain('up-to-date 1:3')
    expect(slow.machine.applied).toEqual(['a', 'b', 'c'])
  })
})

describe('from the log', () => {
  const limits = { maxWindowBytes: 1, maxLogReadBytes: 1 }

  test('pages are sent in limited pieces, each after the ack of the previous one', () => {
    const late = lateBy(['b', 'c', 'd'], limits)

    late.ensemble.start(late.late.id).ready()

    expect(conversation(late).slice(3)).toEqual([
      'diff after 1:1',
      'proposal 1:2 (b) after 1:1',
      'commit 1:2',
      '<- diff-ack 1:2',
      'proposal 1:3 (c) after 1:2',
      'commit 1:3',
      '<- diff-ack 1:3',
      'proposal 1:4 (d) after 1:3',
      'commit 1:4',
      '<- diff-ack 1:4',
      'new-leader 1 ends 1:4',
      '<- ack-new-leader 1:4',
      'up-to-date 1:4',
    ])
  })

  test('a learner catches up while two pages are written per round trip', () => {
    // Once the next piece was sent only when the learner had the last one on disk.
    const words = Array.from({ length: 40 }, (_, index) => `late-${String(index)}`)
    const late = lateBy(words, { maxWindowBytes: 1, maxLogReadBytes: 50 })
    late.late.slowDisk = true
    late.ensemble.start(late.late.id).settle()

    let rounds = 0
    for (; rounds < 40 && !late.late.status.ready; rounds += 1) {
      late.ensemble.propose(`new-${String(rounds)}`).propose(`newer-${String(rounds)}`)
      late.late.syncAll(late.ensemble.nowMs)
      late.ensemble.settle()
    }

    expect(late.late.status.ready).toBe(true)
    expect(late.late.machine.applied).toEqual(late.leader.machine.applied)
  })

  test('V7: only some pieces are sent ahead of the disk of a learner', () => {
    const words = Array.from({ length: 40 }, (_, index) => `late-${String(index)}`)
    const late = lateBy(words, { maxWindowBytes: 1, maxLogReadBytes: 50 })
    late.late.slowDisk = true

    late.ensemble.start(late.late.id).run(500)

    const sent = late.ensemble.sent('proposal').length
    expect(sent).toBeGreaterThan(1)
    expect(sent).toBeLessThan(20)
  })

  test('pages that are written meanwhile are sent at the end, and none twice', () => {
    const late = lateBy(['b', 'c', 'd'], limits)
    late.late.slowDisk = true
    late.ensemble.start(late.late.id).settle()

    for (const word of ['e', 'f', 'g']) {
      late.ensemble.propose(word)
      if (late.late.nextSync() !== undefined) late.ensemble.sync(late.late.id).settle()
    }
    late.late.slowDisk = false
    late.ensemble.ready()

    expect(late.late.machine.applied).toEqual(['a', 'b', 'c', 'd', 'e', 'f', 'g'])
  })

  test('pages that are only in memory are not read from the log', () => {
    // The leader's disk is slower than those of a quorum, so the leader has applied pages that it
    // cannot read from its log yet. Once such pages were dropped from memory, and a learner that
    // needed them was dropped until the disk had them.
    const ensemble = new TestEnsemble(5, { limits }).start().ready().propose('a')
    const leader = ensemble.leader()
    const late = ensemble.followers()[0]!
    ensemble.crash(late.id).settle()
    leader.slowDisk = true
    ensemble.propose('b').propose('c')
    expect(leader.machine.applied).toEqual(['a', 'b', 'c'])
    ensemble.trace.length = 0

    ensemble.start(late.id).run(300)

    expect(ensemble.trace.filter((line) => line.includes('breaks with'))).toEqual([])
    expect(late.machine.applied).toEqual(['a', 'b', 'c'])
  })

  test('V7: a learner is dropped when the log cannot be kept for it any longer', () => {
    const late = lateBy(['b', 'c', 'd'], { ...limits, maxPinnedBytes: 120 })
    late.late.slowDisk = true
    late.ensemble.start(late.late.id).settle()
    while (late.ensemble.sent('proposal').length < 2) late.ensemble.sync(late.late.id).settle()

    for (const word of ['e', 'f', 'g', 'h', 'i']) late.ensemble.propose(word)
    late.ensemble.run(100)

    expect(late.ensemble.trace).toContain(
      `${String(late.leader.id)} breaks with ${String(late.late.id)}: too slow: the log cannot be ` +
        'kept for it any longer',
    )
  })

  test('a log that does not reach back far enough ends the attempt, not the leadership', () => {
    const late = lateBy(['b', 'c', 'd'], limits)
    late.leader.slowStore = true
    late.ensemble.start(late.late.id).settle()
    // The store has lost pages that it should have kept, so the read returns nothing.
    late.leader.disk.writeCheckpoint(late.leader.machine.replica.freeze().snapshot)
    late.leader.disk.purge(late.leader.machine.end.last)

    late.leader.slowStore = false
    late.ensemble.settle()

    expect(late.ensemble.trace).toContain(
      `${String(late.leader.id)} breaks with ${String(late.late.id)}: the log no longer reaches back to 1:1`,
    )
    expect(late.leader.status.ready).toBe(true)
  })

  test('a failed read of the log drops the learner, which then connects again', () => {
    const late = lateBy(['b', 'c', 'd'], limits)
    late.leader.disk.readFailure = 'EMFILE'
    late.ensemble.start(late.late.id).settle()
    expect(late.ensemble.trace).toContain(
      `${String(late.leader.id)} breaks with ${String(late.late.id)}: the log could not be read: EMFILE`,
    )

    late.leader.disk.readFailure = null
    late.ensemble.ready()

    expect(late.late.machine.applied).toEqual(late.leader.machine.applied)
    expect(late.leader.status.epoch).toBe(1)
  })
})

describe('with a snapshot', () => {
  const limits = { maxSnapshotChunks: 2 }

  function purged(): Late {
    const late = lateBy(
      ['b', 'c', 'd', 'a-long-word-that-fills-a-chunk', 'and-another-one'],
      limits,
    )
    late.ensemble.checkpointAndPurge(late.leader.id)
    return late
  }

  test('it is sent in chunks, never more than the window allows, then the pages after it', () => {
    const late = purged()
    late.ensemble.propose('later')

    late.ensemble.start(late.late.id).ready()

    expect(conversation(late).slice(3)).toEqual([
      'snap at 1:6',
      'snap-chunk 0',
      'snap-chunk 1',
      '<- snap-ack 0',
      '<- snap-ack 1',
      'snap-chunk 2',
      'snap-chunk 3, the last',
      '<- snap-ack 2',
      '<- diff-ack 1:6',
      'proposal 1:7 (later) after 1:6',
      'commit 1:7',
      'new-leader 1 ends 1:7',
      '<- diff-ack 1:7',
      '<- ack-new-leader 1:7',
      'up-to-date 1:7',
    ])
    expect(late.late.machine.applied).toEqual(late.leader.machine.applied)
  })

  test('both ends free their resources once it is installed', () => {
    const late = purged()

    late.ensemble.start(late.late.id).ready()

    expect(late.leader.closedTransfers).toHaveLength(1)
    expect(late.late.closedTransfers).toHaveLength(1)
  })

  test('M49: a learner that writes slowly gets no more chunks than the window allows', () => {
    const late = purged()
    late.late.slowStore = true

    late.ensemble.start(late.late.id).run(500)

    expect(late.ensemble.sent('snap-chunk')).toHaveLength(2)
  })

  test('the leader closes the snapshot when the learner is gone', () => {
    const late = purged()
    late.late.slowStore = true
    late.ensemble.start(late.late.id).settle()
    expect(late.leader.outgoing.size).toBe(1)

    late.ensemble.crash(late.late.id).settle()

    expect(late.leader.outgoing.size).toBe(0)
  })

  test('a leader without a snapshot drops the learner and continues to lead', () => {
    const late = purged()
    late.leader.disk.snapshot = null

    late.ensemble.start(late.late.id).settle()

    expect(late.ensemble.trace).toContain(
      `${String(late.leader.id)} breaks with ${String(late.late.id)}: no snapshot to send: there is none yet`,
    )
    expect(late.leader.status.ready).toBe(true)
  })

  test('checkpoints continue while a snapshot is read, and the log after it is kept', () => {
    const late = lateBy(['b', 'c', 'd'], {
      maxSnapshotChunks: 1,
      checkpointZnodes: 1,
      maxRetainedBytes: 0,
      maxWindowBytes: 1,
    })
    late.late.slowStore = true
    late.ensemble.start(late.late.id).settle()

    for (const word of ['e', 'f', 'g']) late.ensemble.propose(word)
    late.late.slowStore = false
    late.ensemble.ready()

    expect(late.ensemble.sent('snap')).toHaveLength(1)
    expect(late.late.machine.applied).toEqual(['a', 'b', 'c', 'd', 'e', 'f', 'g'])
  })
})

describe('an aborted synchronization', () => {
  test.each([1, 2, 3, 4])(
    'ZOOKEEPER-4785: after %i of its appends leaves nothing to undo',
    (count) => {
      const late = lateBy(['b', 'c', 'd'], { maxWindowBytes: 1, maxLogReadBytes: 1 })
      const { id } = late.late
      late.late.slowDisk = true
      late.ensemble.start(id).settle()
      for (let done = 0; done < count; done += 1) late.ensemble.sync(id).settle()

      late.ensemble.breakLink(id, late.leader.id).settle()
      late.late.slowDisk = false
      late.ensemble.ready().propose('e')

      expect(late.late.machine.applied).toEqual(['a', 'b', 'c', 'd', 'e'])
      expect(late.late.disk.end.last).toBe(late.leader.disk.end.last)
    },
  )

  test('a learner whose leader crashes meanwhile joins the next leader', () => {
    const late = lateBy(['b', 'c', 'd'], { maxWindowBytes: 1, maxLogReadBytes: 1 })
    late.late.slowDisk = true
    late.ensemble.start(late.late.id).settle().sync(late.late.id).settle()

    late.ensemble.crash(late.leader.id)
    late.late.slowDisk = false
    late.ensemble.ready()

    expect(late.ensemble.leader().id).not.toBe(late.leader.id)
    expect(late.late.machine.applied).toEqual(['a', 'b', 'c', 'd'])
  })
})
