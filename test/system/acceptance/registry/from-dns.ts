/** Services that find each other by DNS move to shared storage, by the steps of the manual. */
import { until } from '../../../support/processes/waiting.ts'
import { DnsServer } from '../discovery/dns-server.ts'
import { patienceMs, type Fleet } from '../harness/fleet.ts'
import { withoutFailure } from '../harness/judge.ts'
import type { StepsOf } from '../harness/program.ts'

const port = 7_000

/** DNS lists every replica of either form, as a headless Service does that is kept during the move. */
async function besideDns(fleet: Fleet, steps: (discover: string) => Promise<void>): Promise<void> {
  const { subnet, variables } = fleet
  const dns = new DnsServer(fleet.folder, 53, 'dns', subnet.gateway)
  fleet.onChange = (id, isUp) =>
    isUp ? dns.publish([{ id, host: subnet.hostOf(id), port }]) : dns.withdraw(id)
  try {
    await steps(dns.discoverAt(port))
  } finally {
    fleet.onChange = undefined
    fleet.variables = variables
    await dns.end()
  }
}

async function backedUp(fleet: Fleet): Promise<void> {
  const [leader = 0] = await fleet.settled()
  const hasData = async (): Promise<boolean> =>
    (await fleet.statusOf(leader))?.backup?.ageMs !== undefined
  await until('the shared storage has the data', hasData, patienceMs)
}

/** "From DNS to shared storage" in docs/deployments/moving.md, and back. */
export const fromVolumes: StepsOf<unknown> = (fleet, say) =>
  besideDns(fleet, async (discover) => {
    const withUrl = fleet.variables
    const withDns = { ENSEMBLE: `${discover}?volumes=true`, BACKUP: withUrl.ENSEMBLE }
    fleet.variables = withDns
    await fleet.start(3)
    await backedUp(fleet)
    fleet.variables = withUrl
    say(await withoutFailure(fleet, 'a rollout from DNS to the URL'))
    fleet.variables = withDns
    say(await withoutFailure(fleet, 'a rollout back'))
    fleet.variables = withUrl
    say(await withoutFailure(fleet, 'a rollout to the URL again'))
  })
