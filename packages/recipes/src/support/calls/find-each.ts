/** Reads several znodes in one request, on servers that can do that. */
import type { ReadOptions, ReadResult, Session } from '@conclave/core'
import { codeOf } from '../error-codes.ts'

/** The sessions on ZooKeeper before 3.6. Each refusal there costs the connection. */
const withoutFindAll = new WeakSet<Session>()

/** Returns true if `findEach` has found that the session's server is a ZooKeeper before 3.6. */
export function isOnOldServer(session: Session): boolean {
  return withoutFindAll.has(session)
}

/** Like `findAll`, but the znodes may be read at different zxids. */
export async function findEach(
  session: Session,
  paths: readonly string[],
  options?: ReadOptions,
): Promise<readonly (ReadResult | undefined)[]> {
  if (!withoutFindAll.has(session)) {
    try {
      return await session.findAll(paths, options)
    } catch (error) {
      if (codeOf(error) !== 'UNIMPLEMENTED') throw error
      withoutFindAll.add(session)
    }
  }
  return Promise.all(paths.map((path) => session.find(path, options)))
}
