/** Counts the requests that an idle service sends to its bucket, and the WAL that it causes in a database. */
import { sleep } from '../test/support/processes/waiting.ts'
import { Fleet } from '../test/system/acceptance/harness/fleet.ts'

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

/** Returns a summary. The WAL includes what PostgreSQL writes by itself, and the full pages after each checkpoint. */
export function idleWal(replicaCount: number, countedMs: number): Promise<string> {
  const work = async (fleet: Fleet): Promise<string> => {
    const walBytes = async (): Promise<number> => {
      const query = "SELECT pg_current_wal_lsn() - '0/0' AS wal"
      return Number((await fleet.server.postgres.query<{ wal: string }>(query))[0]?.wal)
    }
    fleet.pauseMs = Infinity
    await fleet.start(replicaCount)
    await fleet.settled()
    await sleep(settleMs)
    const beforeBytes = await walBytes()
    await sleep(countedMs)
    const megabytes = ((await walBytes()) - beforeBytes) / 1e6
    return `${((megabytes * 86_400_000) / countedMs).toFixed(1)} MB of WAL a day`
  }
  return Fleet.run('ipv4', work, 'postgres')
}
