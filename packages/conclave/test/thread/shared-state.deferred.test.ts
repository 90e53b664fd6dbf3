/** The memory that the threads of the peer and the application share. */
import { makeZxid } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { SharedPeerState, SharedSessionState } from '../../src/thread/messages/shared-state.ts'

describe('shared memory', () => {
  test('role, zxid and times are read as they were written', () => {
    const sharedState = new SharedPeerState()
    const seen = new SharedPeerState(sharedState.memory)
    expect(seen.role).toBe('looking')

    sharedState.role = 'observer'
    sharedState.lastApplied = makeZxid(70_000, 2 ** 20)
    sharedState.appSeenMs = 123_456.789
    sharedState.wallAheadMs = 1_798_000_000_123.456

    expect(seen.role).toBe('observer')
    expect(seen.lastApplied).toBe(makeZxid(70_000, 2 ** 20))
    expect(seen.appSeenMs).toBeCloseTo(123_456.789, 2)
    expect(seen.wallAheadMs).toBeCloseTo(1_798_000_000_123.456, 2)
  })

  test('a deadline may be infinite', () => {
    const sharedState = new SharedSessionState()
    const seen = new SharedSessionState(sharedState.memory)
    for (const deadlineMs of [Infinity, -Infinity, 0, 86_400_000]) {
      sharedState.deadlineMs = deadlineMs
      expect(seen.deadlineMs).toBe(deadlineMs)
    }
  })

  test('a change alters the version of its path, and noteChanges() alters all versions', () => {
    const sharedState = new SharedPeerState()
    const seen = new SharedPeerState(sharedState.memory)
    const before = seen.versionOf('/app/config')
    sharedState.noteChange('/app/config')
    expect(seen.versionOf('/app/config')).not.toBe(before)

    const other = seen.versionOf('/app/other')
    sharedState.noteChange('/app/config')
    expect(seen.versionOf('/app/other')).toBe(other)
    sharedState.noteChanges()
    expect(seen.versionOf('/app/other')).not.toBe(other)
  })
})
