/** One burst of bursts.ts, on a standalone peer: `bursts-process DIR CALL COUNT one|many`. It prints its figures as JSON. */
import { argv } from 'node:process'
import { join } from 'conclave/recipes'
import { burstCalls } from './burst-calls.ts'

export interface Burst {
  readonly ms: number
  /** The CPU time of the process with its threads. Other programs on the machine change it least. */
  readonly cpuMs: number
  /** The growth of the process's peak memory. */
  readonly mebibytes: number
  /** The number of calls that were rejected, by their codes. */
  readonly refusals: Record<string, number>
}

const [dir = '', name = '', count = '', spread] = argv.slice(2)

async function measure(): Promise<Burst> {
  const app = await join({ dir, ensemble: 'standalone' }, '/shop', { onError: () => undefined })
  const call = burstCalls[name]
  if (call === undefined) throw new Error(`there is no call ${name}`)
  await call(app, 'first', 0)
  const [fromKib, fromMs] = [process.resourceUsage().maxRSS, performance.now()]
  const fromCpu = process.cpuUsage()
  const refusals: Burst['refusals'] = {}
  const onRefused = ({ code }: { readonly code: string }): void => {
    refusals[code] = (refusals[code] ?? 0) + 1
  }
  const calls = Array.from({ length: Number(count) }, async (_, at) =>
    call(app, spread === 'one' ? 'name' : `name-${at}`, at),
  )
  await Promise.all(calls.map((one) => one.catch(onRefused)))
  const mebibytes = (process.resourceUsage().maxRSS - fromKib) / 1_024
  const { user, system } = process.cpuUsage(fromCpu)
  return { ms: performance.now() - fromMs, cpuMs: (user + system) / 1_000, mebibytes, refusals }
}

void measure().then((burst) => process.stdout.write(JSON.stringify(burst), () => process.exit()))
