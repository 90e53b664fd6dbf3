/** The frame of every program on a fleet: its steps, and then the judge. */
import { Fleet } from './fleet.ts'
import { judge } from './judge.ts'
import type { ProgramOf, Say } from './runner.ts'
import type { Cloud } from './storage/server.ts'
import type { Layout } from './subnet.ts'

export type StepsOf<Extent> = (fleet: Fleet, say: Say, extent: Extent) => Promise<void>

/** The default of `storage` is what `CLOUD` says. */
export function program<Extent>(
  steps: StepsOf<Extent>,
  { layout = 'ipv4', storage }: { readonly layout?: Layout; readonly storage?: Cloud } = {},
): ProgramOf<Extent> {
  return (extent, say) => {
    const work = async (fleet: Fleet): Promise<void> => {
      await steps(fleet, say, extent)
      await judge(fleet, say)
    }
    return Fleet.run(layout, work, storage)
  }
}
