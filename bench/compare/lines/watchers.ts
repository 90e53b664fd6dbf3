/** The time until 10,000 clients that watch one znode have the event of its change. */
import { inRounds, portsOf } from './contenders.ts'
import type { Line } from './all-lines.ts'

const watchers = 10_000

export const watchersLine: Line = {
  name: 'watchers',
  async measure(contenders, { rounds }) {
    for (const { ensemble, load } of contenders) {
      await load.ask({ type: 'connect', ports: await portsOf(ensemble), connections: watchers })
    }
    const measured = await inRounds(contenders, rounds, ({ load }) =>
      load.ask<number>({ type: 'watch' }),
    )
    for (const { ensemble, load } of contenders) {
      await load.ask({ type: 'connect', ports: await portsOf(ensemble), connections: 0 })
    }
    const title = `event to ${watchers.toLocaleString('en')} watchers`
    return [{ title, unit: 'ms', kind: 'result', rounds: measured }]
  },
}
