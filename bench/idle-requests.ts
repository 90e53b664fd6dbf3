/** Counts the requests that an idle service sends to its bucket. */
import { sleep } from '../test/support/processes/waiting.ts'
import { Fleet } from '../test/system/acceptance/registry/fleet.ts'

/** The last writes are uploaded in this time. */
const settleMs = 15_000

/** Returns a summary. The default of `countedMs` is the period of a leader's rarest requests. */
export function idleRequests(replicaCount: number, countedMs = 120_000): Promise<string> {
  return Fleet.run('ipv4', async (fleet) => {
    fleet.pauseMs = Infinity
    await fleet.start(replicaCount)
    await fleet.settled()
    await sleep(settleMs)
    const { requests } = fleet.relay
    requests.length = 0
    await sleep(countedMs)
    const perMinute = ({ length }: readonly string[]): string =>
      ((length * 60_000) / countedMs).toFixed(1)
    const writes = requests.filter((one) => one.startsWith('PUT '))
    return `${perMinute(requests)} requests a minute, of which ${perMinute(writes)} are writes`
  })
}
