/** The frame of every program on a fleet: its steps, and then the checks of its history. */
import type { Cloud } from '../bucket/server.ts'
import type { ProgramOf } from '../runner.ts'
import { Fleet } from './fleet.ts'
import type { Layout } from './subnet.ts'

export type StepsOf<Extent> = (
  fleet: Fleet,
  say: (line: string) => void,
  extent: Extent,
) => Promise<void>

/** Every program ends with a full stop and a restore, and then its whole history is judged. */
export function program<Extent>(
  layout: Layout,
  steps: StepsOf<Extent>,
  kind?: Cloud,
): ProgramOf<Extent> {
  return (extent, say) =>
    Fleet.run(
      layout,
      async (fleet) => {
        const { history } = fleet
        await steps(fleet, say, extent)
        await fleet.stop(fleet.ids)
        await fleet.start()
        if (fleet.invoices !== undefined) await fleet.audit()
        const [locks, leaderships] = [
          history.assertOneOwner('lock'),
          history.assertOneOwner('leadership'),
        ]
        history.assertNoLoss(fleet.mayLose)
        say(
          `${locks} locks and ${leaderships} leaderships in the order of their tokens; the counter survives a full stop`,
        )
      },
      kind,
    )
}
