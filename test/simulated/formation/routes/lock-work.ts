/** Lets every session that writes also contend for one lock. The referee of the lock simulation watches its owners. */
import { Random } from '@conclave/sim'
import type { Session } from 'conclave'
import { Lock } from 'conclave/recipes'
import { Referee } from '../../locks/referee.ts'
import { entropyOf } from '../../recipes/recipe.ts'
import type { Service } from '../recovery/service.ts'

export function contendForLock(service: Service): Referee {
  const { world } = service
  const random = new Random(world.random.integer(0, 2 ** 30), 'faults')
  const referee = new Referee((holds, rule) => holds || service.referee.fail(rule))
  const clock = {
    now: () => service.originMs + Math.floor(world.nowMs),
    sleep: (ms: number, signal?: AbortSignal) => world.sleep(ms, signal),
  }
  const options = { clock, entropy: entropyOf(random), onError: () => undefined }
  const contend = async (session: Session, who: string): Promise<void> => {
    for (;;) {
      await new Lock(session, '/lock', options).run((owner) => {
        referee.onOwner('the lock', { owner, isShared: false, who })
        return world.sleep(random.pick([500, 2_000, 8_000]), owner.signal).catch(() => undefined)
      })
    }
  }
  const busy = new WeakSet<Session>()
  const { onWritten } = world.oracle
  world.oracle.onWritten = (write) => {
    const { session, replica } = write
    onWritten(write)
    if (busy.has(session)) return
    busy.add(session)
    // The next write of a session that lives begins again.
    contend(session, world.nameOf(replica)).catch(() => busy.delete(session))
  }
  return referee
}
