/** When a checkpoint is written, and what can then be deleted from the log. */
import { describe, expect, test } from 'vitest'
import { makeZxid } from '../../src/zxid.ts'
import { TestEnsemble } from './test-ensemble.ts'
import type { TestPeer } from './test-peer.ts'

/** Writes a checkpoint after every page. */
const often = { checkpointZnodes: 1, maxRetainedBytes: 0 }

function founded(limits: ConstructorParameters<typeof TestEnsemble>[1] = {}): TestEnsemble {
  return new TestEnsemble(3, limits).start().ready()
}

describe('a checkpoint', () => {
  test('begins after `checkpointZnodes` changed records', () => {
    const ensemble = founded({ limits: { checkpointZnodes: 3 } })
    const { disk } = ensemble.leader()

    ensemble.propose('a').propose('b')
    expect(disk.snapshot).toBeNull()

    ensemble.propose('c')
    expect(disk.snapshot?.words).toEqual(['a', 'b', 'c'])
  })

  test('begins after `checkpointLogBytes` bytes of log', () => {
    const ensemble = founded({ limits: { checkpointLogBytes: 20 } })

    ensemble.propose('a')
    expect(ensemble.leader().disk.snapshot).toBeNull()

    ensemble.propose('b')
    expect(ensemble.leader().disk.snapshot?.words).toEqual(['a'])
  })

  test('begins after 16,384 pages', () => {
    const ensemble = new TestEnsemble(1, { limits: { checkpointZnodes: 1e6 } }).start().ready()

    for (let count = 0; count < 16_380; count += 1) ensemble.propose('a')
    expect(ensemble.leader().disk.snapshot).toBeNull()

    for (let count = 0; count < 4; count += 1) ensemble.propose('a')
    expect(ensemble.leader().disk.snapshot).not.toBeNull()
  })

  test('begins after 1 MiB of changed data', () => {
    const ensemble = founded()

    for (let count = 0; count < 17; count += 1) ensemble.propose('a'.repeat(60_000))
    expect(ensemble.leader().disk.snapshot).toBeNull()

    ensemble.propose('b'.repeat(60_000))
    expect(ensemble.leader().disk.snapshot?.words).toHaveLength(18)
  })

  test('begins after `checkpointMs`, if anything has changed', () => {
    const ensemble = founded({ limits: { checkpointMs: 1_000 } })
    ensemble.run(3_000)
    expect(ensemble.leader().disk.snapshot).toBeNull()

    ensemble.propose('a')

    expect(ensemble.leader().disk.snapshot?.words).toEqual(['a'])
  })

  test('begins when a backup asks for it, and not again before the next change', () => {
    const ensemble = founded()
    const peer = ensemble.propose('a').propose('b').leader()
    ensemble.step(peer, () => peer.checkpoints.request())
    ensemble.settle()
    expect(peer.disk.snapshot?.words).toEqual(['a', 'b'])
    expect(peer.checkpoints.writtenUpTo).toBe(peer.machine.end.last)

    ensemble.propose('c')
    expect(peer.disk.snapshot?.words).toEqual(['a', 'b'])
  })

  test('that a backup asks for during another one has everything that was applied by then', () => {
    const ensemble = founded()
    const peer = ensemble.propose('a').leader()
    peer.slowStore = true
    ensemble.step(peer, () => peer.checkpoints.request())
    ensemble.propose('b')
    const applied = peer.machine.end.last
    ensemble.step(peer, () => peer.checkpoints.request())
    expect(peer.checkpoints.writtenUpTo).toBeLessThan(applied)

    peer.slowStore = false
    ensemble.settle(() => peer.checkpoints.writtenUpTo >= applied)
    expect(peer.disk.snapshot?.words).toEqual(['a', 'b'])
  })

  test('ZOOKEEPER-4837: contains only pages that are durable in the peer’s own log', () => {
    const ensemble = founded({ limits: often })
    const slow = ensemble.followers()[0]!
    slow.slowDisk = true

    ensemble.propose('a').propose('b')
    expect(ensemble.leader().machine.applied).toEqual(['a', 'b'])
    expect(slow.disk.snapshot).toBeNull()

    ensemble.sync(slow.id).settle()
    expect(slow.disk.snapshot?.words).toEqual(['a'])
  })

  test('waits for the previous one, then contains all changes made meanwhile', () => {
    const ensemble = founded({ limits: often })
    const { id, disk } = ensemble.leader()
    ensemble.peer(id).slowStore = true
    ensemble.propose('a').propose('b').propose('c')
    expect(disk.snapshot).toBeNull()

    ensemble.peer(id).slowStore = false
    ensemble.settle(() => disk.snapshot !== null)
    expect(disk.snapshot?.words).toEqual(['a'])

    ensemble.settle()
    expect(disk.snapshot?.words).toEqual(['a', 'b', 'c'])
  })

  test('that falls behind throttles its leader until it is written', () => {
    const ensemble = founded({ limits: { checkpointZnodes: 1 } })
    const leader = ensemble.leader()
    leader.checkpoints.maxBacklogBytes = 1
    leader.slowStore = true

    ensemble.propose('a').propose('b').propose('c')
    expect(leader.machine.replica.words).toEqual(['a', 'b'])
    ensemble.run(300)
    ensemble.propose('d')
    expect(leader.machine.replica.words).toEqual(['a', 'b', 'c'])

    leader.slowStore = false
    ensemble.settle()
    expect(leader.machine.replica.words).toEqual(['a', 'b', 'c', 'd'])
  })

  test('pages that were held back for it are applied when they are durable, not at the next commit', () => {
    // While a checkpoint waits for the disk, committed pages wait too. It begins at the first
    // durable page end. Once, the pages after that end were applied only at the next commit, and so
    // their writers got no reply until then.
    const ensemble = founded({ limits: { checkpointZnodes: 1 } })
    const slow = ensemble.followers()[0]!
    slow.slowDisk = true
    ensemble.propose('a').propose('b').propose('c')
    const waiting = slow.machine.applied.length

    ensemble.sync(slow.id, 3).settle()

    expect(waiting).toBeLessThan(3)
    expect(slow.machine.applied).toEqual(['a', 'b', 'c'])
  })

  test('a crash during a checkpoint leaves the previous one intact', () => {
    const ensemble = founded({ limits: often })
    ensemble.propose('a')
    const peer = ensemble.leader()
    peer.slowStore = true
    ensemble.propose('b').crash(1, 2, 3).settle()
    peer.slowStore = false

    ensemble.start().ready()

    expect(peer.machine.applied).toEqual(['a', 'b'])
  })
})

describe('the log before it', () => {
  test('is deleted, except for some pages that learners may still need', () => {
    const ensemble = founded({ limits: { checkpointZnodes: 1, maxRetainedBytes: 80 } })
    const { disk } = ensemble.leader()

    for (const word of ['a', 'b', 'c', 'd', 'e', 'f']) ensemble.propose(word)

    expect(disk.snapshot?.end.last).toBe(makeZxid(1, 6))
    expect(disk.pages.length).toBeGreaterThan(1)
    expect(disk.pages.length).toBeLessThan(5)
  })

  test('is kept as long as a learner in synchronization needs it', () => {
    const ensemble = founded({
      limits: { checkpointZnodes: 1, maxRetainedBytes: 0, maxWindowBytes: 1, maxLogReadBytes: 1 },
    })
    const late = ensemble.followers()[0] as TestPeer
    const leader = ensemble.leader()
    ensemble.propose('a').crash(late.id).settle()
    leader.slowStore = true
    ensemble.propose('b').propose('c').propose('d')
    late.slowDisk = true
    ensemble.start(late.id).settle()
    leader.slowStore = false

    ensemble.propose('e')
    while (late.nextSync() !== undefined) ensemble.sync(late.id).settle()

    expect(ensemble.sent('snap')).toEqual([])
    expect(late.machine.applied).toEqual(['a', 'b', 'c', 'd', 'e'])
  })

  test('may be deleted before a slow follower has acked it: its late acks are accepted', () => {
    // Once, the leader took a late ack of a purged page for an ack of a page that was never
    // proposed. It dropped the follower each time it came back: permanently, if the log was short.
    const ensemble = founded({ limits: often })
    const slow = ensemble.followers()[0]!
    slow.slowDisk = true
    for (const word of ['a', 'b', 'c']) ensemble.propose(word)
    expect(ensemble.leader().disk.pages).toEqual([])
    ensemble.trace.length = 0

    ensemble.sync(slow.id, 2).settle().run(300)

    expect(ensemble.sent('ack')).toEqual([
      `${String(slow.id)}->${String(ensemble.leader().id)} ack 1:1`,
      `${String(slow.id)}->${String(ensemble.leader().id)} ack 1:2`,
    ])
    expect(slow.status.ready).toBe(true)
  })

  test('may be deleted before a slow learner has sent ACK-LD for it', () => {
    const ensemble = founded({ limits: often })
    const late = ensemble.followers()[0]!
    ensemble.propose('a').crash(late.id).settle()
    late.slowDisk = true
    ensemble.start(late.id).settle()
    for (const word of ['b', 'c', 'd']) ensemble.propose(word)
    expect(ensemble.leader().disk.pages).toEqual([])

    while (late.nextSync() !== undefined) ensemble.sync(late.id).settle()

    expect(ensemble.trace.filter((line) => line.includes('breaks with'))).toEqual([])
    expect(late.machine.applied).toEqual(['a', 'b', 'c', 'd'])
  })
})
