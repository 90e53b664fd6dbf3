/** The memory that the threads of the peer and the application share. */
import { makeZxid } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { PeerBoard, SessionBoard } from '../../src/thread/messages/boards.ts'

describe('shared memory', () => {
  test('role, zxid and times are read as they were written', () => {
    const board = new PeerBoard()
    const seen = new PeerBoard(board.memory)
    expect(seen.role).toBe('looking')

    board.role = 'observer'
    board.lastApplied = makeZxid(70_000, 2 ** 20)
    board.appSeenMs = 123_456.789
    board.wallAheadMs = 1_798_000_000_123.456

    expect(seen.role).toBe('observer')
    expect(seen.lastApplied).toBe(makeZxid(70_000, 2 ** 20))
    expect(seen.appSeenMs).toBeCloseTo(123_456.789, 2)
    expect(seen.wallAheadMs).toBeCloseTo(1_798_000_000_123.456, 2)
  })

  test('a deadline may be infinite', () => {
    const board = new SessionBoard()
    const seen = new SessionBoard(board.memory)
    for (const deadlineMs of [Infinity, -Infinity, 0, 86_400_000]) {
      board.deadlineMs = deadlineMs
      expect(seen.deadlineMs).toBe(deadlineMs)
    }
  })

  test('a change alters the version of its path, and noteChanges() alters all versions', () => {
    const board = new PeerBoard()
    const seen = new PeerBoard(board.memory)
    const before = seen.versionOf('/app/config')
    board.noteChange('/app/config')
    expect(seen.versionOf('/app/config')).not.toBe(before)

    const other = seen.versionOf('/app/other')
    board.noteChange('/app/config')
    expect(seen.versionOf('/app/other')).toBe(other)
    board.noteChanges()
    expect(seen.versionOf('/app/other')).not.toBe(other)
  })
})
