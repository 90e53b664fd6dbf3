/** The sessions with the changes of txns that are not applied yet. */
import { describe, expect, test } from 'vitest'
import { SessionTable, type SessionId, type Zxid } from '../../src/internal.ts'
import { PendingSessions } from '../../src/leader/pending-sessions.ts'
import { password } from './requests.ts'

const session = 1 as SessionId

describe('sessions with outstanding changes', () => {
  test('S3: new ephemerals are remembered until their txns are applied', () => {
    const states = new PendingSessions(new SessionTable())
    states.create(session, 2, 1 as Zxid, password(1))
    const pending = states.get(session)!

    states.noteEphemeral(pending, '/a', 2 as Zxid, 1 as Zxid)
    states.noteEphemeral(pending, '/b', 3 as Zxid, 1 as Zxid)
    states.noteEphemeral(pending, '/a', 4 as Zxid, 2 as Zxid)
    expect([...states.mayOwn(pending)]).toEqual(['/b', '/a'])

    states.noteEphemeral(pending, '/c', 5 as Zxid, 4 as Zxid)
    expect([...states.mayOwn(pending)]).toEqual(['/c'])
  })

  test('S7: a move forgets received requests that have no txn', () => {
    const states = new PendingSessions(new SessionTable())
    states.create(session, 2, 1 as Zxid, password(1))
    const pending = states.get(session)!
    pending.lastReceived = 5
    pending.lastValidated = 3

    pending.move(3, 7 as Zxid)

    expect(pending).toMatchObject({ host: 3, hostedSince: 7, lastReceived: 3, lastValidated: 3 })
  })

  test('an ended session is forgotten', () => {
    const table = new SessionTable()
    const states = new PendingSessions(table)
    const record = { timeoutMs: 1, password: password(1), host: 2, hostedSince: 1 as Zxid }
    table.create({ ...record, id: session, lastRequestId: 4 })
    expect(states.get(session)).toMatchObject({ lastReceived: 4, lastValidated: 4 })

    table.close(session)
    states.onClosed(session)
    expect(states.get(session)).toBeUndefined()
  })

  test('R2: a password is in use from the create of its session to the end', () => {
    const table = new SessionTable()
    const states = new PendingSessions(table)
    expect(states.isCreated(password(1))).toBe(false)
    states.create(session, 2, 1 as Zxid, password(1))
    expect(states.isCreated(password(1))).toBe(true)

    const record = { timeoutMs: 1, password: password(1), host: 2, hostedSince: 1 as Zxid }
    table.create({ ...record, id: session, lastRequestId: 0 })
    states.onCreated(password(1))
    expect(states.isCreated(password(1))).toBe(true)
    table.close(session)
    states.onClosed(session)
    expect(states.isCreated(password(1))).toBe(false)
  })
})
