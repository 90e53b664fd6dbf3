/**
 * Evaluates examples/deploy/alerts.yaml with Prometheus' `promtool`. Its input is one scrape of real replicas, repeated for two
 * virtual hours, so that no rule's `for` takes real time.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { until } from '../../../support/processes/waiting.ts'
import { readCode, readText, root } from '../../../support/source-files.ts'
import type { Fleet } from '../harness/fleet.ts'
import type { Say } from '../harness/runner.ts'

/** A series, and its values for each minute in promtool's notation. */
interface Series {
  readonly series: string
  readonly values: string
}

const rules = 'examples/deploy/alerts.yaml'
const jobRules = readCode('docs/production/monitoring.md', 'yaml').find((code) =>
  code.includes('alert:'),
)!
const minutes = 120
const constant = (value: number | string): string => `${value}x${minutes}`
const rising = `0+1x${minutes}`

/** The faults that are not caused here. Each is written into the scrape of a healthy replica. */
const imitated: Record<string, Record<string, string>> = {
  SecondEnsemble: { other_ensembles: constant(1) },
  DiscoveryFailing: { discovery_failing: constant(1) },
  ManyElections: { elections_total: rising },
  SessionsLost: { session_expirations_total: rising },
  MemoryLow: { memory_limit_bytes: constant(1_000_000) },
  MemoryFull: { memory_full: constant(1) },
  HeapLow: { heap_limit_bytes: constant(1_000_000) },
  DiskLow: { disk_free_bytes: constant(1_000_000) },
  DiskSlow: { 'log_sync_duration_seconds_bucket.*Inf': `1000000+1x${minutes}` },
  DiskHung: { disk_hung: constant(1) },
  LogGrows: { log_purge_failing: constant(1) },
  StoreCorrupt: { store_damaged: constant(1) },
  JobOverdue: { job_overdue: constant(1) },
  JobRunLost: { job_last_loss: constant(minutes * 60) },
  JobNeverSucceeded: { job_last_success: '_' },
  JobUnscheduled: { job_overdue: '_' },
  JobStale: { job_last_success: constant(-25 * 3600) },
}

/** A job that has failed once, long ago. `/metrics` of a peer has no jobs. */
const healthyJob = Object.entries({
  overdue: 0,
  failures_total: 1,
  last_loss_timestamp_seconds: 1,
  last_success_timestamp_seconds: 2,
}).map(([name, value]) => ({
  series: `conclave_job_${name}{job="shop",group="/shop",name="invoices"}`,
  values: constant(value),
}))

/** Scrapes all replicas. Their counters have risen in the last hour, and their bootstrap or recovery is `ageMinutes` old. */
async function scrape(fleet: Fleet, ageMinutes = 61): Promise<Series[]> {
  const all = [...healthyJob]
  for (const id of fleet.ids) {
    const text = await fleet.call(id, 'metrics')
    for (const [, name = '', labels, value = ''] of text.matchAll(/^(\w+)\{(.*)\} (\S+)$/gm)) {
      const isEvent = name.endsWith('_time_seconds') && value !== '0'
      const level = constant(isEvent ? (minutes - ageMinutes) * 60 : value)
      const values = name.endsWith('_total') ? `0x${minutes - 30} ${level}` : level
      all.push({ series: `${name}{job="shop",instance="${id}",${labels}}`, values })
    }
  }
  return all
}

/** Fails unless exactly these alerts fire at the end. */
async function assertFiring(fleet: Fleet, input: Series[], names: string[]): Promise<void> {
  const file = join(fleet.folder, 'alerts-test.json')
  const firing = {
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${minutes}m`,
    exp_samples: names.map((name) => ({ labels: `{alertname="Conclave${name}"}`, value: 1 })),
  }
  const tests = [{ interval: '1m', input_series: input, promql_expr_test: [firing] }]
  writeFileSync(file, JSON.stringify({ rule_files: [join(root, rules), 'jobs.yaml'], tests }))
  await promisify(execFile)('promtool', ['test', 'rules', file])
}

function withFault(healthy: Series[], fault: Record<string, string>): Series[] {
  return healthy.map(({ series, values }) => {
    const change = Object.entries(fault).find(([name]) => RegExp(`^conclave_${name}`).test(series))
    return { series, values: change?.[1] ?? values }
  })
}

export async function alerts(fleet: Fleet, say: Say): Promise<void> {
  const fired = new Set(Object.keys(imitated))
  /** A state takes some seconds to show in the metrics. */
  const expect = async (state: string, names: string[], ageMinutes?: number): Promise<void> => {
    const check = async () => assertFiring(fleet, await scrape(fleet, ageMinutes), names)
    const passes = () =>
      check().then(
        () => true,
        () => false,
      )
    await until(state, passes, 45_000).catch(check)
    for (const name of names) fired.add(name)
    say(`${state}: ${names.join(', ') || 'quiet'}`)
  }

  writeFileSync(join(fleet.folder, 'jobs.yaml'), jobRules)
  await fleet.start()
  await expect('the first deploy', ['StartedEmpty'], 1)
  await expect('one replica', [])
  const healthy = await scrape(fleet)
  for (const [name, fault] of Object.entries(imitated))
    await assertFiring(fleet, withFault(healthy, fault), [name])
  const thaw = fleet.server.freeze()
  await expect('the bucket is down', ['BackupBehind'])
  thaw()
  await fleet.stop(fleet.ids)
  await expect('no replica', ['NoLeader'])
  await fleet.start()
  await expect('one replica after a full stop', [], 1)
  await fleet.roll()
  await expect('one replica after a rollout', [], 1)
  await fleet.start()
  await expect('two replicas', [], 1)
  const thawForPair = fleet.server.freeze()
  await expect('the bucket of a pair is down', ['BackupBehind', 'CastingVoteFailing'])
  thawForPair()
  await fleet.start()
  await fleet.settled()
  await expect('three replicas', [], 1)
  await fleet.stop(fleet.ids.slice(0, 1))
  await expect('two replicas after a rollout', [], 1)

  await fleet.start()
  const [, follower = 0] = await fleet.settled()
  fleet.subnet.cutOff(follower)
  await expect('one of three is cut off', ['VoterMissing', 'DiscoveryFailing'])
  await fleet.lose([follower])
  await expect('one of three is lost', ['VoterMissing'])
  await fleet.start()
  const [first = 0, second = 0] = await fleet.settled()
  await expect('a new replica has its vote', [])
  const whole = await scrape(fleet)
  await assertFiring(fleet, withFault(whole, { failures_tolerated: constant(0) }), [
    'NoFailureTolerated',
  ])
  fired.add('NoFailureTolerated')
  await fleet.lose([first, second])
  await expect('two of three are lost', ['VoterMissing', 'NoLeader'])
  await fleet.written()
  await expect('the survivor continues', ['Recovered'], 1)
  await fleet.start()
  await expect('a pair again', [])
  await fleet.lose(fleet.ids.slice(0, 1))
  await expect('one of two is lost', ['VoterMissing'])
  assert.deepEqual(fired, new Set((readText(rules) + jobRules).match(/(?<=alert: Conclave)\w+/g)))
}
