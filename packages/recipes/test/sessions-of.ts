import type { Session } from 'conclave'
import type { TestEnsemble } from '@conclave/testing'

/** Opens a session on each of three peers. */
export async function sessionsOf(group: TestEnsemble): Promise<[Session, Session, Session]> {
  const open = (id: number): Promise<Session> => group.peer(id).session()
  return Promise.all([open(1), open(2), open(3)])
}
